package ptytest

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Open opens a pseudo-terminal and returns both ends: the person's and the program's.
func Open(t *testing.T, columns uint16) (user, tty *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		fixture.Missing(t, "no pseudo-terminal: %v", err)
	}
	fd := int(user.Fd())
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		fixture.Missing(t, "no pseudo-terminal: %v", err)
	}
	if err := unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: Rows, Col: columns}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tty.Close(); user.Close() })
	return user, tty
}
