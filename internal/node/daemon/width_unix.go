//go:build unix

package daemon

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// terminalWidth returns the number of columns of a terminal, and 0 for any other writer.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || !isDevice(f) { // Fd would put a pipe into blocking mode
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}
