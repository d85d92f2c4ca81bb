package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/kops"
)

// Mesh is one of kOps's two gossip meshes.
type Mesh string

// The meshes.
const (
	Weave      Mesh = "weave"
	Memberlist Mesh = "kops-memberlist"
)

// Port returns protokube's port. dns-controller uses 3998 in weave and 3993 in kops-memberlist.
func (o Mesh) Port() uint16 {
	if o == Memberlist {
		return kops.ProtokubeMemberlistPort
	}
	return kops.ProtokubeWeavePort
}

// MeshOfPort returns the mesh that kOps runs on a port, or "".
func MeshOfPort(port uint16) Mesh {
	switch port {
	case kops.DNSControllerWeavePort, kops.ProtokubeWeavePort:
		return Weave
	case kops.DNSControllerMemberlistPort, kops.ProtokubeMemberlistPort:
		return Memberlist
	}
	return ""
}

// PeerState is the state of a peer, as seen by the peer that was read.
type PeerState string

// The states. Weave knows Connected, Reachable and Unreachable; kops-memberlist
// knows Alive, Suspect, Dead and Left.
const (
	Connected   PeerState = "connected"   // to the peer that was read
	Reachable   PeerState = "reachable"   // over connections that others report
	Unreachable PeerState = "unreachable" // known, but no connection leads to it
	Alive       PeerState = "alive"
	Suspect     PeerState = "suspect" // does not answer probes; soon dead
	Dead        PeerState = "dead"
	Left        PeerState = "left" // announced it
)

// Gone reports whether the peer cannot be reached, though it did not leave.
func (s PeerState) Gone() bool { return s == Unreachable || s == Suspect || s == Dead }

// Peer is one peer of a mesh.
type Peer struct {
	// ID is unique in the mesh: the hash of the node name in weave, a random name that is new at each start in
	// kops-memberlist.
	ID string
	// NickName is the node name in weave, often a cloud's instance id. Empty if only other peers mention it, and in
	// kops-memberlist.
	NickName string
	// Addr is where the peer listens, according to others; zero if unknown.
	Addr  netip.AddrPort
	State PeerState
	// Links are the IDs of the peers that it claims to be connected to.
	Links []string
}

// Label returns the peer's display name.
func (p Peer) Label() string {
	switch {
	case p.NickName != "":
		return p.NickName
	case p.Addr.IsValid():
		return p.Addr.String()
	}
	return p.ID
}

// View is the state of one peer, read in one visit.
type View struct {
	Mesh   Mesh
	Addr   netip.AddrPort // that was asked
	Node   string         // the node name of the peer that answered, or its address
	NodeID string         // its ID among Peers, if that is known
	State  []legacy.Entry
	Peers  []Peer       // without ourselves
	Ties   []legacy.Tie // within what it sent
}

// Reader reads a peer's state. Its errors say what to do, and contain no secret.
type Reader interface {
	Read(ctx context.Context, addr netip.AddrPort) (View, error)
}

// EitherReader reads a peer whose mesh is not known.
type EitherReader struct{ Weave, Memberlist Reader }

// Read reads the gossip peer at addr with weave or, failing that, kops-memberlist. View.Mesh is the one that answered.
func (r EitherReader) Read(ctx context.Context, addr netip.AddrPort) (View, error) {
	v, errWeave := r.Weave.Read(ctx, addr)
	if errWeave == nil {
		return v, nil
	}
	v, errMemberlist := r.Memberlist.Read(ctx, addr)
	if errMemberlist == nil {
		return v, nil
	}
	return View{}, fmt.Errorf("%s responds to neither gossip protocol; weave: %w; kops-memberlist: %w", addr, errWeave, errMemberlist)
}

// Target is a peer to visit.
type Target struct {
	Mesh   Mesh
	Addr   netip.AddrPort
	Reader Reader
}

// Failure is a peer that could not be read.
type Failure struct {
	Mesh Mesh
	Addr netip.AddrPort
	Err  error
}

// maxReads bounds concurrent reads: each transfers a whole topology.
const maxReads = 8

// ReadAll reads all targets, each for at most the given time, and returns the views and the failures, both in the
// order of the targets.
func ReadAll(ctx context.Context, targets []Target, each time.Duration) ([]View, []Failure) {
	views, errs := make([]View, len(targets)), make([]error, len(targets))
	var group sync.WaitGroup
	slots := make(chan struct{}, maxReads)
	for i, t := range targets {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			visit, cancel := context.WithTimeout(ctx, each)
			defer cancel()
			views[i], errs[i] = t.Reader.Read(visit, t.Addr)
		})
	}
	group.Wait()
	var read []View
	var failed []Failure
	for i, t := range targets {
		if errs[i] != nil {
			failed = append(failed, Failure{t.Mesh, t.Addr, errs[i]})
			continue
		}
		read = append(read, views[i])
	}
	return read, failed
}

// UnsafeError is a request that could cost a node its path to the control plane. Nothing has been written.
type UnsafeError struct{ Reason string }

// Error implements error.
func (e *UnsafeError) Error() string { return e.Reason }

// unsafef returns an *UnsafeError with a formatted reason.
func unsafef(format string, args ...any) error {
	return &UnsafeError{fmt.Sprintf(format, args...)}
}

func networksContain(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}
