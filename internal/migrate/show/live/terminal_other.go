//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package live

import (
	"errors"
	"io"
	"os"
)

// CanRedraw returns false: on this platform only plain lines work.
func CanRedraw(io.Writer) bool { return false }

// sizeOf returns 0, 0: the size of a terminal is unknown on this platform.
func sizeOf(descriptor) (columns, rows int) { return 0, 0 }

// rawMode always fails: single keys cannot be read from a terminal on this platform.
func rawMode(*os.File) (func(), error) { return nil, errors.New("no keys here") }
