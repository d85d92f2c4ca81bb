package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/visit"
	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist/wire"
	"github.com/muster-dev/muster/internal/gossip/legacy"
)

// MemberlistReader reads peers of the kops-memberlist mesh.
type MemberlistReader struct{ Dial visit.Dialer }

// Read returns the records and members that the kops-memberlist peer at addr knows, without joining the mesh.
func (r MemberlistReader) Read(ctx context.Context, addr netip.AddrPort) (View, error) {
	got, err := visit.Read(ctx, r.Dial, addr)
	if err != nil {
		return View{}, explainMemberlist(err)
	}
	return memberlistView(addr, got), nil
}

func memberlistView(addr netip.AddrPort, got visit.Reading) View {
	v := View{Mesh: Memberlist, Addr: addr, Node: addr.String(), State: got.State, Ties: got.Ties}
	for _, m := range got.Members {
		p := Peer{ID: sanitize(m.Name, maxName), Addr: m.Addr, State: peerStateFromMemberlist(m.Status)}
		if m.Addr == addr {
			v.NodeID = p.ID
		}
		v.Peers = append(v.Peers, p)
	}
	slices.SortFunc(v.Peers, func(a, b Peer) int {
		return cmp.Or(a.Addr.Compare(b.Addr), strings.Compare(a.ID, b.ID))
	})
	return v
}

func peerStateFromMemberlist(s wire.Status) PeerState {
	switch s {
	case wire.Alive:
		return Alive
	case wire.Suspect:
		return Suspect
	case wire.Left:
		return Left
	}
	return Dead
}

// explainMemberlist adds a hint to an error: what to do about it.
func explainMemberlist(err error) error {
	var op *net.OpError
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return fmt.Errorf("%w; check that the port is right (protokube uses 4000) and reachable from this machine, or connect through the API server with --via kubernetes", err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%w; check the port: protokube listens on 4000, and dns-controller on 3993", err)
	case errors.As(err, &op) && op.Op == "dial":
		return err
	}
	// Something answered, but not as expected.
	return fmt.Errorf("%w; this is not a kops-memberlist peer; try --overlay weave, or port 4000", err)
}

// pollInterval is how often a kops-memberlist leaf reads the full state. That mesh pushes changes only to members, and
// a member must be reachable by every other member.
const pollInterval = time.Second

// MemberlistLeaf polls the kops-memberlist mesh over TCP, and writes by sending to every member. It is not a member
// itself.
type MemberlistLeaf struct {
	dial visit.Dialer
	at   []netip.AddrPort

	synced chan struct{} // closed once a visit has succeeded

	mu       sync.Mutex // guards what follows
	state    legacy.State
	source   map[string]string // by key: who sent the record first
	own      map[string]bool   // keys that we have written
	peers    []Peer
	isSynced bool
	failures int           // failed visits in a row
	changed  chan struct{} // closed at the next change
}

// NewMemberlistLeaf returns a client that follows a kops-memberlist mesh without joining it, by polling at in turn.
func NewMemberlistLeaf(dial visit.Dialer, at []netip.AddrPort) *MemberlistLeaf {
	return &MemberlistLeaf{dial: dial, at: at, synced: make(chan struct{}), source: make(map[string]string), own: make(map[string]bool), changed: make(chan struct{})}
}

// Run polls the peers in turn for their state, and resends our records to a peer that lacks them, until ctx ends.
func (l *MemberlistLeaf) Run(ctx context.Context) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for i := 0; ; i++ {
		addr := l.at[i%len(l.at)]
		visitCtx, cancel := context.WithTimeout(ctx, visitTimeout)
		got, err := visit.Read(visitCtx, l.dial, addr)
		if missing := l.update(memberlistView(addr, got), err); len(missing) > 0 {
			// If it fails, the next visit tries again.
			_, _ = visit.Push(visitCtx, l.dial, addr, missing...)
		}
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// update merges the result of a poll, and returns those of our records that the peer lacks because we could not reach
// it or it has restarted. When polls of all peers in a row have failed, the known peers are dropped.
func (l *MemberlistLeaf) update(v View, err error) (missing []legacy.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		if l.failures++; l.failures >= len(l.at) {
			l.peers = nil
		}
		return nil
	}
	l.failures, l.peers = 0, v.Peers
	l.merge(v.State, "first reported by "+v.Node)
	if !l.isSynced {
		l.isSynced = true
		close(l.synced)
	}
	for key := range l.own {
		record, _ := l.state.Get(key)
		mine := legacy.Entry{Key: key, Record: record}
		if !slices.ContainsFunc(v.State, func(e legacy.Entry) bool { return e.Key == key && e.Version >= record.Version }) {
			missing = append(missing, mine)
		}
	}
	return missing
}

// merge merges entries and records by as their source. The caller holds mu.
func (l *MemberlistLeaf) merge(entries []legacy.Entry, by string) {
	// Merge only fails to decode, and this encoding is ours.
	merged, _ := l.state.Merge(legacy.Append(nil, entries...))
	for _, key := range merged.Changed {
		l.source[key] = by
	}
	if len(merged.Changed) > 0 {
		l.notify()
	}
}

// notify wakes the callers that wait on the channel from Changed. The caller holds mu.
func (l *MemberlistLeaf) notify() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// Synced returns a channel that is closed once the full state of a peer has been received.
func (l *MemberlistLeaf) Synced() <-chan struct{} { return l.synced }

// Changed returns a channel that is closed at the next change of the records. Call it before State.
func (l *MemberlistLeaf) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// State returns all gossip records, tombstones included, ordered by key.
func (l *MemberlistLeaf) State() []legacy.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Entries()
}

// Peers returns the members of the mesh, as the last successful poll reported them.
func (l *MemberlistLeaf) Peers() []Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.peers)
}

// Source describes who wrote the record at key, or sent it to us first; empty if that is unknown.
func (l *MemberlistLeaf) Source(key string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.source[key]
}

// Put sets the record at key to value and, if that changes it, sends it to every member.
func (l *MemberlistLeaf) Put(ctx context.Context, key, value string) error {
	return l.write(ctx, key, func(now time.Time) (bool, error) { return l.state.Put(key, value, now) })
}

// Delete writes a tombstone at key and sends it to every member.
func (l *MemberlistLeaf) Delete(ctx context.Context, key string) error {
	return l.write(ctx, key, func(now time.Time) (bool, error) { return l.state.Delete(key, now) })
}

// Renew sends the record at key to every member with a greater version, which wins a tie with another value.
func (l *MemberlistLeaf) Renew(ctx context.Context, key string) error {
	return l.write(ctx, key, func(now time.Time) (bool, error) { return l.state.Renew(key, now) })
}

// write calls put to change the local record at key and, if put reports a change, sends the record to every member.
func (l *MemberlistLeaf) write(ctx context.Context, key string, put func(time.Time) (bool, error)) error {
	l.mu.Lock()
	changed, err := put(time.Now())
	if err != nil || !changed {
		l.mu.Unlock()
		return err
	}
	l.source[key], l.own[key] = "us", true
	l.notify()
	record, _ := l.state.Get(key)
	members := make(map[netip.AddrPort]bool)
	for _, a := range l.at {
		members[a] = true
	}
	for _, p := range l.peers {
		if p.State == Alive && p.Addr.IsValid() {
			members[p.Addr] = true
		}
	}
	l.mu.Unlock()
	return l.pushToMembers(ctx, slices.Collect(maps.Keys(members)), legacy.Entry{Key: key, Record: record})
}

// pushToMembers sends a record to every member, because members do not pass it on. An unreachable member gets it from
// the others within minutes.
func (l *MemberlistLeaf) pushToMembers(ctx context.Context, members []netip.AddrPort, e legacy.Entry) error {
	errs := make([]error, len(members))
	var group sync.WaitGroup
	slots := make(chan struct{}, maxReads)
	for i, addr := range members {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			visitCtx, cancel := context.WithTimeout(ctx, visitTimeout)
			defer cancel()
			_, errs[i] = visit.Push(visitCtx, l.dial, addr, e)
		})
	}
	group.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return fmt.Errorf("cannot send the write to any member: %w", errs[0])
}
