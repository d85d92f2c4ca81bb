package gossip

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/weave"
	"github.com/muster-dev/muster/internal/gossip/weave/wire"
	"github.com/muster-dev/muster/internal/kops"
)

// leafRefreshInterval bounds how long a weave leaf can miss a change. Only a new connection gets the full state;
// afterwards a leaf gets what its neighbors happen to pass on.
const leafRefreshInterval = time.Minute

// WeaveReader reads peers of the weave mesh. It uses NodeName, Secret and Dial of Config. Each read appends a random
// suffix to the node name, because weave refuses a second peer of the same name.
type WeaveReader struct{ Config weave.Config }

// Read connects to the weave peer at addr and returns the records and peers that it knows.
func (r WeaveReader) Read(ctx context.Context, addr netip.AddrPort) (View, error) {
	cfg := r.Config
	var unique [4]byte
	rand.Read(unique[:]) // never fails
	cfg.NodeName += "-" + hex.EncodeToString(unique[:])
	got, err := weave.Read(ctx, cfg, addr)
	if err != nil {
		return View{}, explainWeave(addr, err, len(r.Config.Secret) > 0)
	}
	v := View{Mesh: Weave, Addr: addr, Node: sanitize(got.NickName, maxName), NodeID: got.Name.String(), State: got.State, Ties: got.Ties}
	v.Peers = weavePeers(got.Peers, got.Name, addr)
	return v, nil
}

// explainWeave adds a hint to an error: what to do about it.
func explainWeave(addr netip.AddrPort, err error, secret bool) error {
	var hint string
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		hint = "check that the port is right (protokube uses 3999) and reachable from this machine, or connect through the API server with --via kubernetes"
	case errors.Is(err, syscall.ECONNREFUSED):
		hint = "check the port: protokube listens on 3999, and dns-controller on 3998"
	case errors.Is(err, weave.ErrSecret), hungUp && strings.Contains(err.Error(), "secrets differ"):
		hint = "the mesh has a gossip secret; put spec.gossipConfig.secret in a file, and pass it with --secret-file"
		if secret {
			hint = "the gossip secret is wrong; compare it with spec.gossipConfig.secret"
		}
	case errors.Is(err, weave.ErrCollision):
		hint = "run the command again, which picks a new peer name"
	case hungUp, errors.Is(err, weave.ErrVersion), errors.Is(err, weave.ErrPlaintext), strings.Contains(err.Error(), "not the handshake"):
		hint = "this is not a weave peer; try --overlay kops-memberlist, or port 3999"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, hint)
}

func isTimeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}

// weavePeers converts peers: it leaves us out, sets the address of the peer asked, and derives the states and
// addresses of the others.
func weavePeers(all []weave.Peer, asked wire.Name, addr netip.AddrPort) []Peer {
	var self wire.Name
	for _, p := range all {
		if p.Self {
			self = p.Name
		}
	}
	peerAddrs := weaveAddrs(all, addr.Addr().IsLoopback())
	peerAddrs[asked] = addr
	var peers []Peer
	for _, p := range all {
		if p.Self {
			continue
		}
		peer := Peer{ID: p.Name.String(), NickName: sanitize(p.NickName, maxName), Addr: peerAddrs[p.Name], State: Reachable}
		switch {
		case p.Name == asked:
			peer.State = Connected // it answered
		case !p.Reachable:
			peer.State = Unreachable
		case slices.ContainsFunc(all, func(q weave.Peer) bool { return q.Name == asked && hasConnectionTo(q, p.Name) }):
			peer.State = Connected
		}
		for _, l := range p.Links {
			if l.Name != self {
				peer.Links = append(peer.Links, l.Name.String())
			}
		}
		peers = append(peers, peer)
	}
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(a.Label(), b.Label()) })
	return peers
}

func hasConnectionTo(p weave.Peer, name wire.Name) bool {
	return slices.ContainsFunc(p.Links, func(l wire.Link) bool { return l.Name == name })
}

// weaveAddrs derives where peers listen: at the address that another peer dialled, else at the default port of the
// address from which it dialled another. Loopback addresses count only if we are on the same machine.
func weaveAddrs(all []weave.Peer, loopback bool) map[wire.Name]netip.AddrPort {
	peerAddrs := make(map[wire.Name]netip.AddrPort)
	dialed := make(map[wire.Name]bool)
	for _, p := range all {
		for _, l := range p.Links {
			a, err := netip.ParseAddrPort(l.Addr)
			if err != nil || a.Addr().IsLoopback() != loopback || dialed[l.Name] {
				continue
			}
			if !l.Outbound {
				a = netip.AddrPortFrom(a.Addr(), kops.ProtokubeWeavePort)
			}
			peerAddrs[l.Name], dialed[l.Name] = a, l.Outbound
		}
	}
	return peerAddrs
}

// WeaveLeaf is a leaf of the weave mesh.
type WeaveLeaf struct {
	node *weave.Node
	name string
}

// NewWeaveLeaf returns a leaf that connects to peers at the given addresses. It uses NodeName, Secret, Dial and
// Logger of cfg.
func NewWeaveLeaf(cfg weave.Config, peerAddrs []netip.AddrPort) (*WeaveLeaf, error) {
	cfg.Leaf = true
	cfg.Seeds = func(context.Context) ([]netip.AddrPort, error) { return peerAddrs, nil }
	cfg.Refresh = leafRefreshInterval
	node, err := weave.New(cfg)
	if err != nil {
		return nil, err
	}
	return &WeaveLeaf{node, cfg.NodeName}, nil
}

// Run keeps the connection to the weave mesh up, and receives its changes, until ctx ends.
func (l *WeaveLeaf) Run(ctx context.Context) error { return l.node.Run(ctx) }

// Synced returns a channel that is closed once the full state of a peer has been received.
func (l *WeaveLeaf) Synced() <-chan struct{} { return l.node.Synced() }

// Changed returns a channel that is closed at the next change of the records. Call it before State.
func (l *WeaveLeaf) Changed() <-chan struct{} { return l.node.Changed() }

// State returns all gossip records, tombstones included, ordered by key.
func (l *WeaveLeaf) State() []legacy.Entry { return l.node.State() }

// Peers returns the known peers of the weave mesh, with those that we have a connection to marked as Connected.
func (l *WeaveLeaf) Peers() []Peer {
	all := l.node.Peers()
	connected := make(map[string]bool)
	for _, p := range all {
		connected[p.Name.String()] = p.Connected
	}
	peers := weavePeers(all, wire.Name{}, netip.AddrPort{})
	for i, p := range peers {
		if connected[p.ID] {
			peers[i].State = Connected
		}
	}
	return peers
}

// Source describes who wrote the record at key, or sent it to us first; empty if that is unknown.
func (l *WeaveLeaf) Source(key string) string {
	heard, ok := l.node.RecordSource(key)
	if !ok {
		return ""
	}
	label := heard.From.String()
	for _, p := range l.node.Peers() {
		if p.Name == heard.From && p.NickName != "" {
			label = sanitize(p.NickName, maxName)
		}
	}
	switch {
	case heard.From == wire.NameOf(l.name):
		return "us"
	case heard.Origin:
		return "written by " + label
	}
	return "first reported by " + label
}

// Put sets the record at key to value, and waits until it has been sent to the connected peers.
func (l *WeaveLeaf) Put(ctx context.Context, key, value string) error {
	if err := l.node.Publish(key, value); err != nil {
		return err
	}
	return l.node.Flush(ctx)
}

// Delete writes a tombstone at key, and waits until it has been sent to the connected peers.
func (l *WeaveLeaf) Delete(ctx context.Context, key string) error {
	if err := l.node.Delete(key); err != nil {
		return err
	}
	return l.node.Flush(ctx)
}

// Renew rewrites the record at key with a greater version, to win a tie, and waits until it has been sent.
func (l *WeaveLeaf) Renew(ctx context.Context, key string) error {
	if err := l.node.Renew(key); err != nil {
		return err
	}
	return l.node.Flush(ctx)
}
