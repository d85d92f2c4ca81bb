package sockdiag

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// From linux/sock_diag.h, linux/inet_diag.h and linux/tcp.h.
const (
	sockDiagByFamily = 20
	sockDestroy      = 21
	inetDiagInfo     = 2  // the attribute that holds struct tcp_info
	lastDataRecv     = 52 // the offset of tcpi_last_data_recv in it

	established = 1
	synSent     = 2
	listening   = 10
)

// request is struct inet_diag_req_v2.
type request struct {
	Family, Protocol, Extensions, _ uint8
	States                          uint32
	ID                              socketID
}

// reply is struct inet_diag_msg.
type reply struct {
	Family, State uint8
	_             [2]uint8
	ID            socketID
	_             [4]uint32
	Inode         uint32
}

// List returns the connections that other processes have to an address.
func List(remote netip.AddrPort) ([]Conn, error) {
	var conns []Conn
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} { // an IPv6 socket can connect to an IPv4 address
		r := request{Family: family, States: 1<<established | 1<<synSent}
		binary.BigEndian.PutUint16(r.ID.RemotePort[:], remote.Port())
		found, err := dump(r)
		if err != nil {
			return nil, err
		}
		conns = append(conns, slices.DeleteFunc(found, func(c Conn) bool { return c.Remote != remote })...)
	}
	if len(conns) == 0 {
		return nil, nil
	}
	// Read after the dump, so that a socket of this process is either among these or closed.
	own, err := ownSockets()
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(conns, func(c Conn) bool { return own[c.inode] }), nil
}

// Abort aborts a connection. It is no error if the connection has ended already.
func Abort(c Conn) error {
	r := request{Family: c.family, Protocol: unix.IPPROTO_TCP, ID: c.id}
	_, err := exchange(sockDestroy, unix.NLM_F_ACK, r)
	switch {
	case err == nil, errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE):
		return nil
	case errors.Is(err, unix.EPERM):
		return ErrNoCapability
	case errors.Is(err, unix.EOPNOTSUPP):
		return ErrNoKernelSupport
	}
	return fmt.Errorf("abort a connection: %w", err)
}

// Check returns an error if this process cannot abort connections. It aborts a socket that it opens for the purpose.
func Check() error {
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // Go listens with Multipath TCP, and the kernel refuses to abort such a listener
	listener, err := plain.Listen(context.Background(), "tcp4", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer listener.Close()
	local := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), listener.Addr().(*net.TCPAddr).AddrPort().Port())
	all, err := dump(request{Family: unix.AF_INET, States: 1 << listening})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(c Conn) bool { return c.Local == local })
	if i < 0 {
		return errors.New("the kernel does not list TCP sockets")
	}
	return Abort(all[i])
}

// dump returns the TCP sockets that match the family, the states and the ports of a request.
func dump(r request) ([]Conn, error) {
	r.Protocol, r.Extensions = unix.IPPROTO_TCP, 1<<(inetDiagInfo-1)
	messages, err := exchange(sockDiagByFamily, unix.NLM_F_DUMP, r)
	if err != nil {
		return nil, fmt.Errorf("list TCP sockets: %w", err)
	}
	conns := make([]Conn, 0, len(messages))
	for _, message := range messages {
		var m reply
		n, err := binary.Decode(message, binary.NativeEndian, &m)
		if err != nil {
			return nil, fmt.Errorf("list TCP sockets: %w", err)
		}
		conns = append(conns, Conn{
			Local: addrPort(m.Family, m.ID.LocalAddr, m.ID.LocalPort), Remote: addrPort(m.Family, m.ID.RemoteAddr, m.ID.RemotePort),
			Connecting: m.State == synSent, Idle: parseIdleTime(message[n:]),
			family: m.Family, id: m.ID, inode: m.Inode,
		})
	}
	return conns, nil
}

func addrPort(family uint8, addr [16]byte, port [2]byte) netip.AddrPort {
	ip := netip.AddrFrom16(addr).Unmap()
	if family == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(addr[:4]))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port[:]))
}

// parseIdleTime returns tcpi_last_data_recv from the attributes of a reply, or zero if they lack it.
func parseIdleTime(attributes []byte) time.Duration {
	for len(attributes) >= unix.SizeofNlAttr {
		size, kind := int(binary.NativeEndian.Uint16(attributes)), binary.NativeEndian.Uint16(attributes[2:])
		if size < unix.SizeofNlAttr || size > len(attributes) {
			break
		}
		if value := attributes[unix.SizeofNlAttr:size]; kind == inetDiagInfo && len(value) >= lastDataRecv+4 {
			return time.Duration(binary.NativeEndian.Uint32(value[lastDataRecv:])) * time.Millisecond
		}
		attributes = attributes[min(len(attributes), (size+unix.NLA_ALIGNTO-1)&^(unix.NLA_ALIGNTO-1)):]
	}
	return 0
}

// ownSockets returns the inodes of this process's sockets.
func ownSockets() (map[uint32]bool, error) {
	const dir = "/proc/self/fd/"
	descriptors, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	inodes := make(map[uint32]bool)
	for _, d := range descriptors {
		var inode uint32
		target, _ := os.Readlink(dir + d.Name()) // fails if it was closed meanwhile
		if _, err := fmt.Sscanf(target, "socket:[%d]", &inode); err == nil {
			inodes[inode] = true
		}
	}
	return inodes, nil
}

// exchange sends one netlink request, and returns the payloads of the replies.
func exchange(kind, flags uint16, r request) (replies [][]byte, err error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	socket := os.NewFile(uintptr(fd), "sock_diag")
	defer socket.Close()
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + binary.Size(r)), Type: kind, Flags: unix.NLM_F_REQUEST | flags}
	packet := struct {
		Header  unix.NlMsghdr
		Request request
	}{header, r}
	if err := errors.Join(socket.SetDeadline(time.Now().Add(time.Second)), binary.Write(socket, binary.NativeEndian, packet)); err != nil {
		return nil, err
	}
	for buffer := make([]byte, 32<<10); ; {
		n, err := socket.Read(buffer)
		if err != nil {
			return nil, err
		}
		messages, err := syscall.ParseNetlinkMessage(buffer[:n])
		if err != nil {
			return nil, err
		}
		for _, m := range messages {
			if m.Header.Type == unix.NLMSG_DONE || m.Header.Type == unix.NLMSG_ERROR {
				return replies, parseStatus(m.Data)
			}
			replies = append(replies, slices.Clone(m.Data))
		}
	}
}

// parseStatus returns the error in the last message of an exchange, which begins with zero or a negative errno.
func parseStatus(payload []byte) error {
	var code int32
	if _, err := binary.Decode(payload, binary.NativeEndian, &code); err != nil || code == 0 {
		return err
	}
	return unix.Errno(-code)
}
