//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package live

import "io"

// CanRedraw returns false: on this platform only plain lines work.
func CanRedraw(io.Writer) bool { return false }

// sizeOf returns 0, 0: the size of a terminal is unknown on this platform.
func sizeOf(descriptor) (columns, rows int) { return 0, 0 }
