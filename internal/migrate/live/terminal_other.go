//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package live

import (
	"errors"
	"io"
	"os"
)

// CanRedraw returns false: on this platform only plain lines work.
func CanRedraw(io.Writer) bool { return false }

func sizeOf(descriptor) (columns, rows int) { return 0, 0 }

func rawMode(*os.File) (func(), error) { return nil, errors.New("no keys here") }
