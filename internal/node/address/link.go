package address

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"time"
)

// wire sends packets to a link and receives others' from it.
type wire interface {
	io.Closer
	send(packet) error
	// receive returns the next packet, or os.ErrDeadlineExceeded.
	receive(until time.Time) (packet, error)
}

// leaseMargin is how much longer than its lease an address may stay: it is renewed a round after the witnesses
// answered, and the kernel removes expired addresses about once a second.
const leaseMargin = 3 * time.Second

// link is the arbiter on a local network. An owner renews its lease only while the witnesses answer it. So if a node
// reaches the witnesses and the address has been silent for longer than a lease, it has no owner: an owner on this side
// of a partition would have answered, and the lease of an owner on the other side has ended.
type link struct {
	binding   binding
	wire      wire
	witnesses []netip.Addr
	lease     time.Duration

	last   time.Time     // when the last round ended
	silent time.Duration // how long the address has not answered, in consecutive rounds
}

// roundResult is what one round of probes observed.
type roundResult struct {
	owner     mac  // another node that has the address; zero if none
	rival     mac  // another node that wants it, and has priority; zero if none
	wanted    bool // by any other node; only nodes with a ready server probe for an address that they do not have
	witnesses map[netip.Addr]bool
}

// claim decides by ARP or NDP whether this node owns the floating IP. has says that the IP is on the interface now.
func (l *link) claim(_ context.Context, has bool, server health) (claim, error) {
	silent, last := l.silent, l.last
	serving := server.readiness == ready || has && server.readiness != down
	h, err := l.probeRound(serving)
	l.silent, l.last = 0, time.Now()
	switch {
	case !serving:
		return notServing(server), nil
	case err != nil:
		return claim{}, fmt.Errorf("probe the local network: %w", err)
	case h.owner != mac{}:
		return claim{why: h.owner.String() + " has it"}, nil
	case server.readiness == notReady && h.wanted:
		return notServing(server), nil
	case !last.IsZero() && l.last.Sub(last) > l.lease:
		return claim{}, errors.New("this process was paused, so its last probe is out of date")
	case 2*len(h.witnesses) <= len(l.witnesses):
		return claim{}, fmt.Errorf("only %d of %d witnesses respond", len(h.witnesses), len(l.witnesses))
	case has:
	case h.rival != mac{}:
		return claim{why: h.rival.String() + " also claims it, and has priority"}, nil
	case silent < l.lease+leaseMargin:
		l.silent = silent + roundInterval
		return claim{why: "no node responds at it; waiting for any lease to expire"}, nil
	}
	why := "no other node has it"
	if server.readiness == notReady {
		why = "no other node claims it, although " + notServing(server).why
	}
	return claim{true, why}, l.wire.send(announcePacket(l.ownMAC(), l.binding.addr))
}

func (l *link) ownMAC() mac { return mac(l.binding.device.HardwareAddr) }

// probeRound uses ARP or NDP to find which witness hosts respond and, with want, who has or wants the floating IP.
func (l *link) probeRound(want bool) (h roundResult, err error) {
	me, own := l.ownMAC(), l.binding.own.Addr()
	h.witnesses = map[netip.Addr]bool{}
	if want {
		err = l.wire.send(probePacket(me, l.binding.addr))
	}
	for _, w := range l.witnesses {
		if w == own {
			h.witnesses[w] = true
		} else if err == nil {
			err = l.wire.send(queryPacket(me, own, w))
		}
	}
	for until := time.Now().Add(roundInterval); err == nil; {
		var p packet
		p, err = l.wire.receive(until)
		switch has, wants := parsePacket(p.data); {
		case p.link == me: // some switches send broadcasts back
		case has == l.binding.addr:
			h.owner = p.link
		case wants == l.binding.addr:
			if h.wanted = true; bytes.Compare(p.link[:], me[:]) < 0 {
				h.rival = p.link
			}
		case slices.Contains(l.witnesses, has):
			h.witnesses[has] = true
		}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return h, nil
	}
	return h, err
}
