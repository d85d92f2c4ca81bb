//go:build linux || darwin || freebsd || netbsd || openbsd

package keyboard

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// passKeys makes the terminal pass input on without echo, and without waiting for the end of a line. That includes what it has
// received already, on Linux as on macOS.
func (t terminal) passKeys() (restore func(), err error) {
	fd := int(t.file.Fd())
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, fmt.Errorf("read the terminal's modes: %w", err)
	}

	modes := *before
	modes.Lflag &^= unix.ICANON | unix.ECHO
	modes.Lflag |= unix.NOFLSH // or Ctrl-C would drop a part of the display, and its next redraw would erase lines above it
	modes.Cc[unix.VMIN], modes.Cc[unix.VTIME] = 0, 0
	if err := unix.IoctlSetTermios(fd, setTermios, &modes); err != nil {
		return nil, fmt.Errorf("set the terminal's modes: %w", err)
	}

	return func() { _ = unix.IoctlSetTermios(fd, setTermios, before) }, nil // nothing to do for a terminal that is gone
}

// read returns the next piece of input, or an empty one after a timeout. It waits with select, because the poll of macOS does not
// support devices.
func (t terminal) read(timeout time.Duration) (string, error) {
	fd := int(t.file.Fd())
	for {
		var readable unix.FdSet
		readable.Set(fd)
		ready, err := unix.Select(fd+1, &readable, nil, nil, new(unix.NsecToTimeval(timeout.Nanoseconds())))
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return "", fmt.Errorf("wait for the terminal's input: %w", err)
		case ready == 0:
			return "", nil
		}

		var piece [4096]byte
		n, err := t.file.Read(piece[:])

		return string(piece[:n]), err
	}
}
