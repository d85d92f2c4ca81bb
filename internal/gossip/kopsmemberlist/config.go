package kopsmemberlist

import (
	"cmp"
	"context"
	"errors"
	"log"
	"log/slog"
	"net/netip"
	"time"

	hashicorp "github.com/hashicorp/memberlist"

	"github.com/muster-dev/muster/internal/node/mesh/upstream"
)

// kOps's configuration.
const (
	gossipInterval = 200 * time.Millisecond
	probeInterval  = time.Second
	probeTimeout   = 500 * time.Millisecond
	awarenessMax   = 8
	packetSize     = 1400
)

// Where this member differs.
const (
	// streamTimeout bounds a dial, and then an exchange. kOps has twice that, but it would delay the end of Run.
	streamTimeout = 5 * time.Second
	// pushPullInterval is how often full states are exchanged with a random member; upstream stretches it in large
	// meshes. kOps has twice that.
	pushPullInterval = 30 * time.Second
	// memberMult times log10(N+1) is how often a membership change is gossiped. kOps has 4: of 40 members that start
	// together, some then miss another for minutes, and a writer sends nothing to a member that it does not know.
	memberMult = 6
	// gossipNodes is the number of members gossiped to at a time, and the multiplier of retransmissions of the state. kOps has half
	// the number of seeds if that is more. This member sends its writes to every member instead.
	gossipNodes = 3
)

// Config configures a member.
type Config struct {
	// NodeName is the member's name. Two members of one name exclude each other, and a name cannot move to another
	// address while any member remembers it. Default: a new one of 26 characters, as kOps uses at each start; leave
	// it so.
	NodeName string

	// Listen is the address to listen on, TCP and UDP; port 0 means any free port. Seeds without a port are joined at
	// its port. For any address (0.0.0.0) others are told the one from which seeds are reached, or else that of the
	// interface with the default route. Required.
	Listen netip.AddrPort

	// Seeds returns addresses of possible members; port 0 means the port of Listen. This member may be among them. It
	// is called at the start, then every hour, or every minute after an error or while there is no other member, and
	// has 10 seconds to return. An empty result is ignored. Nil means to wait until others join this member.
	Seeds func(context.Context) ([]netip.AddrPort, error)

	// Logger gets the member's log; nil discards it.
	Logger *slog.Logger

	// Transport replaces the network, in tests. Listen is then not opened.
	Transport hashicorp.Transport

	advertise netip.Addr // the address to advertise if the seeds suggest no other
}

func (c Config) validate() error {
	if !c.Listen.IsValid() {
		return errors.New("no address to listen on, such as 0.0.0.0:4000")
	}
	return nil
}

func (c Config) withDefaults() (Config, error) {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.NodeName == "" {
		c.NodeName = newName(time.Now())
	}
	c.Logger = c.Logger.With("overlay", "kops-memberlist")
	var err error
	if c.advertise = c.Listen.Addr(); c.advertise.IsUnspecified() {
		c.advertise, err = defaultAdvertiseAddr()
	}
	return c, err
}

// memberlistConfig returns the memberlist configuration for n.
func (n *Node) memberlistConfig(seeds []netip.AddrPort) *hashicorp.Config {
	u := hashicorp.DefaultLANConfig()
	u.Name = n.cfg.NodeName
	u.Transport = n.cfg.Transport
	u.BindAddr, u.BindPort = n.cfg.Listen.Addr().String(), int(n.cfg.Listen.Port())
	// If the kernel chooses the port, upstream advertises that.
	if n.cfg.Listen.Port() != 0 {
		u.AdvertiseAddr, u.AdvertisePort = n.cfg.advertiseAddrFor(seeds).String(), int(n.cfg.Listen.Port())
	}
	u.ProtocolVersion = hashicorp.ProtocolVersion2Compatible
	u.GossipInterval, u.GossipNodes = gossipInterval, gossipNodes
	u.PushPullInterval, u.RetransmitMult = pushPullInterval, memberMult
	u.ProbeInterval, u.ProbeTimeout = probeInterval, probeTimeout
	u.AwarenessMaxMultiplier = awarenessMax
	u.TCPTimeout = streamTimeout
	u.UDPBufferSize = packetSize
	// Every member reads both forms. Upstream would allocate and clear 64 KiB of tables for each ping, and then send it uncompressed.
	u.EnableCompression = false
	u.Delegate, u.Events, u.Alive, u.Ping = delegate{n}, eventDelegate{n}, aliveDelegate{}, pingDelegate{}
	u.LogOutput, u.Logger = nil, log.New(&upstream.LogWriter{Log: n.cfg.Logger}, "", 0)
	return u
}
