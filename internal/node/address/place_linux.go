package address

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"golang.org/x/sys/unix"
)

// add adds the address to the interface, or renews it there. The kernel removes it after lease, unless that is 0. It is
// never preferred, so that the node's own connections do not come from it.
func (p binding) add(lease time.Duration) error {
	valid := uint32(math.MaxUint32)
	if lease > 0 {
		valid = uint32(lease / time.Second)
	}
	lifetimes := make([]byte, unix.SizeofIfaCacheinfo) // preferred, valid, and two that are the kernel's
	binary.NativeEndian.PutUint32(lifetimes[4:], valid)
	return p.sendNetlinkRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, attribute(unix.IFA_CACHEINFO, lifetimes))
}

// remove takes the address off the interface.
func (p binding) remove() error {
	if err := p.sendNetlinkRequest(unix.RTM_DELADDR, 0, nil); !errors.Is(err, unix.EADDRNOTAVAIL) {
		return err
	}
	return nil // its lease has just ended
}

// sendNetlinkRequest sends one request about the address (rtnetlink(7)), which the kernel has answered when the call returns.
func (p binding) sendNetlinkRequest(kind, flags uint16, attributes []byte) error {
	family := byte(unix.AF_INET)
	if p.addr.Is6() {
		family = unix.AF_INET6
	}
	order := binary.NativeEndian
	request := append(make([]byte, unix.SizeofNlMsghdr), family, byte(p.addr.BitLen()), unix.IFA_F_NODAD, unix.RT_SCOPE_UNIVERSE)
	request = order.AppendUint32(request, uint32(p.device.Index))
	request = append(request, attribute(unix.IFA_LOCAL, p.addr.AsSlice())...)
	request = append(request, attribute(unix.IFA_ADDRESS, p.addr.AsSlice())...)
	request = append(request, attributes...)
	order.PutUint32(request, uint32(len(request)))
	order.PutUint16(request[4:], kind)
	order.PutUint16(request[6:], flags|unix.NLM_F_REQUEST|unix.NLM_F_ACK)

	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	answer := make([]byte, unix.SizeofNlMsghdr+unix.SizeofNlMsgerr)
	if _, err := unix.Read(fd, answer); err != nil {
		return err
	}
	if code := int32(order.Uint32(answer[unix.SizeofNlMsghdr:])); code != 0 {
		return unix.Errno(-code)
	}
	return nil
}

// attribute encodes a netlink route attribute (rtattr). The length of value must be a multiple of four.
func attribute(kind uint16, value []byte) []byte {
	b := binary.NativeEndian.AppendUint16(nil, uint16(unix.SizeofRtAttr+len(value)))
	return append(binary.NativeEndian.AppendUint16(b, kind), value...)
}
