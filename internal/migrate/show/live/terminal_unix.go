//go:build linux || darwin || freebsd || netbsd || openbsd

package live

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// CanRedraw reports whether w is a terminal that can redraw.
func CanRedraw(w io.Writer) bool {
	f, ok := w.(descriptor)
	return ok && os.Getenv("TERM") != "dumb" && term.IsTerminal(int(f.Fd()))
}

// sizeOf returns the size of a terminal; 0 if it does not report it.
func sizeOf(f descriptor) (columns, rows int) {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0, 0
	}
	return int(size.Col), int(size.Row)
}
