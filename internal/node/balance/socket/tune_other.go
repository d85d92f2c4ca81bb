//go:build !linux

package socket

import "net"

// Tune makes the kernel break an idle connection to a server that has gone
// silent for userTimeout. Data without acknowledgement is left to the kernel.
func Tune(conn net.Conn) error {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	return tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: keepAliveInterval, Interval: keepAliveInterval, Count: int(userTimeout/keepAliveInterval) - 1})
}

// ResetRetransmitBackoff leaves retransmissions to the kernel.
func ResetRetransmitBackoff(net.Conn) error { return nil }
