package address

import (
	"cmp"
	"encoding/binary"
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// packetSocket is a socket for one protocol on one interface (packet(7)).
type packetSocket struct {
	*os.File
	raw syscall.RawConn
	at  unix.SockaddrLinklayer
}

// onlyICMPv6 keeps the rest of the node's traffic out of the socket.
var onlyICMPv6 = []unix.SockFilter{
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: nextHeaderAt},
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: icmpv6, Jf: 1},
	{Code: unix.BPF_RET | unix.BPF_K, K: maxPacket},
	{Code: unix.BPF_RET | unix.BPF_K},
}

// openWire opens a packet socket on the floating IP's interface, for ARP or IPv6 neighbor discovery.
func openWire(p binding) (wire, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	s := &packetSocket{File: os.NewFile(uintptr(fd), p.device.Name)}
	protocol := uint16(unix.ETH_P_ARP)
	if p.addr.Is6() {
		protocol = unix.ETH_P_IPV6
		err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(onlyICMPv6)), Filter: &onlyICMPv6[0]})
	}
	s.at = unix.SockaddrLinklayer{Ifindex: p.device.Index, Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, protocol))}
	if err == nil {
		err = unix.Bind(fd, &s.at)
	}
	if err == nil {
		s.raw, err = s.SyscallConn()
	}
	if err != nil {
		s.File.Close()
		return nil, err
	}
	return s, nil
}

func (s *packetSocket) send(p packet) (err error) {
	at := s.at
	at.Halen = uint8(copy(at.Addr[:], p.link[:]))
	closed := s.raw.Control(func(fd uintptr) { err = unix.Sendto(int(fd), p.data, 0, &at) })
	return cmp.Or(closed, err)
}

func (s *packetSocket) receive(until time.Time) (p packet, err error) {
	if err := s.SetReadDeadline(until); err != nil {
		return p, err
	}
	data := make([]byte, maxPacket)
	late := s.raw.Read(func(fd uintptr) bool {
		n, from, failed := unix.Recvfrom(int(fd), data, 0)
		if from, ok := from.(*unix.SockaddrLinklayer); ok {
			p = packet{mac(from.Addr[:]), data[:n]}
		}
		err = failed
		return !errors.Is(err, unix.EAGAIN)
	})
	return p, cmp.Or(late, err)
}
