package socket

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Tune makes the kernel break a connection to a server that has gone silent for
// userTimeout, idle or not.
func Tune(conn net.Conn) error { return control(conn, TuneFD) }

// ResetRetransmitBackoff makes the kernel retransmit unacknowledged data soon; see ResetRetransmitBackoffFD.
func ResetRetransmitBackoff(conn net.Conn) error { return control(conn, ResetRetransmitBackoffFD) }

// control calls f with a connection's descriptor, if it has one.
func control(conn net.Conn, f func(fd int) error) error {
	tcp, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = f(int(fd)) })
	return errors.Join(failed, err)
}

// TuneFD sets keep-alive and TCP_USER_TIMEOUT on a socket, so that the kernel breaks it if the server goes silent.
func TuneFD(fd int) error {
	var errs []error
	set := func(name string, level, option, value int) {
		errs = append(errs, os.NewSyscallError("setsockopt "+name, unix.SetsockoptInt(fd, level, option, value)))
	}
	set("TCP_USER_TIMEOUT", unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds()))
	set("TCP_KEEPIDLE", unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(keepAliveInterval.Seconds()))
	set("TCP_KEEPINTVL", unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(keepAliveInterval.Seconds()))
	set("SO_KEEPALIVE", unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	// These let a request resume sooner after an outage: the kernel would double the wait after each retransmission.
	// Both are optional; kernels before 6.15 lack the second.
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, 1000)
	return errors.Join(errs...)
}

// ResetRetransmitBackoffFD undoes the kernel's retransmission backoff, if it is retransmitting: called every 100 ms, it
// keeps retransmissions 0.4 s apart. There is no socket option for this, but from Linux 6.19 on, a change of
// TCP_TX_DELAY recomputes the timeout (commit 1c51450f1aff). On older kernels it has no effect.
func ResetRetransmitBackoffFD(fd int) error {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.Retransmits == 0 {
		return os.NewSyscallError("getsockopt TCP_INFO", err)
	}
	for _, micros := range []int{1, 0} {
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_TX_DELAY, micros); err != nil {
			return os.NewSyscallError("setsockopt TCP_TX_DELAY", err)
		}
	}
	return nil
}
