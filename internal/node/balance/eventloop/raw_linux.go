package eventloop

import (
	"errors"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file has the system calls on a request's path, made without notifying Go's scheduler. If a goroutine is
// constantly in ordinary system calls, the runtime's monitor takes its P every 10 ms, and then polls every 20 us for a
// while (retake and sysmon in runtime/proc.go). That delays more than one request in a hundred.

// Read makes one call on a socket, which does not block; n is valid only without an error. It is exported for the
// connections that were handed off.
func Read(fd int, buf []byte) (n int, err error) {
	return nonblockingSocketSyscall(unix.SYS_RECVFROM, fd, buf, 0)
}

// write sends buf on a socket with one call that neither blocks nor raises SIGPIPE; n is valid only without an error.
func write(fd int, buf []byte) (n int, err error) {
	return nonblockingSocketSyscall(unix.SYS_SENDTO, fd, buf, unix.MSG_NOSIGNAL)
}

// peek is a read of one byte that leaves it there.
func peek(fd int) (n int, err error) {
	return nonblockingSocketSyscall(unix.SYS_RECVFROM, fd, make([]byte, 1), unix.MSG_PEEK)
}

func nonblockingSocketSyscall(call uintptr, fd int, buf []byte, flags uintptr) (int, error) {
	for {
		n, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(buf))), uintptr(len(buf)), flags|unix.MSG_DONTWAIT, 0, 0)
		if errno == 0 {
			return int(n), nil
		}
		if errno != unix.EINTR {
			return -1, errno
		}
	}
}

// briefWait is the longest that a loop waits without releasing its P: the time slice of any goroutine.
const briefWait = 10 * time.Millisecond

// epollWaitBriefly is unix.EpollWait for at most briefWait. To the scheduler the goroutine computes meanwhile; the signal
// by which it preempts one, for the garbage collector too, ends the wait with EINTR.
func epollWaitBriefly(fd int, events []unix.EpollEvent, ms int) (int, error) {
	if most := int(briefWait.Milliseconds()); ms < 0 || ms > most {
		ms = most
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(fd), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(ms), 0, 0)
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

// hasHungUp reports whether the other side has ended its stream and nothing is left to read. After a restart, clients
// that gave up before they were accepted would otherwise cost the servers as much as live ones.
func hasHungUp(fd int) bool {
	n, err := peek(fd)
	return n == 0 && err == nil || err != nil && !errors.Is(err, unix.EAGAIN)
}

func hasUnreadData(fd int) bool {
	n, err := peek(fd)
	return n > 0 && err == nil
}
