package kopsmemberlist

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	hashicorp "github.com/hashicorp/memberlist"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/mesh/upstream"
	"github.com/muster-dev/muster/internal/node/notify"
)

// Leaving, at the end of Run: the last write is sent, and the leave announced. Gossip takes a second and a half to
// announce a leave among 200. kOps waits up to ten; the last two members that end together would wait in vain.
const (
	flushTimeout = 5 * time.Second
	leaveTimeout = 2 * time.Second
)

// logInterval is the least time between two log lines about invalid messages.
const logInterval = time.Minute

// Node is a member of the mesh. It is safe for concurrent use.
type Node struct {
	cfg   Config
	log   *slog.Logger
	queue *hashicorp.TransmitLimitedQueue
	alive atomic.Int32 // number of alive members, for the queue

	started atomic.Bool
	bound   chan struct{}  // closed once addr is set
	addr    netip.AddrPort // where it listens

	wake           chan struct{} // something must be sent, or there is a new member
	relayRequested chan struct{} // a change was received that other members may lack
	reseed         chan struct{} // the seeds have changed
	slots          chan struct{} // semaphore of the sends over TCP

	mu          sync.Mutex // guards the fields below; upstream is never called under it
	shared      sharedState
	members     map[string]member
	sending     map[string]bool // members with a send under way
	revision    uint64          // counts our writes
	wroteAt     time.Time       // time of the last write
	unsent      bool            // no member has been sent that revision yet
	dispatching bool            // nextBroadcast's message is being dispatched
	changed     chan struct{}   // closed at the next change
	synced      chan struct{}   // closed once another member's full state has been received
	flushed     notify.Cond     // wakes the callers of Flush
	lastLogged  time.Time       // when an invalid message was last logged
}

// New returns a member that does nothing until Run, but may be written to.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("configure memberlist peer: %w", err)
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("configure memberlist peer: %w", err)
	}
	n := &Node{
		cfg:            cfg,
		log:            cfg.Logger,
		bound:          make(chan struct{}),
		wake:           make(chan struct{}, 1),
		relayRequested: make(chan struct{}, 1),
		reseed:         make(chan struct{}, 1),
		slots:          make(chan struct{}, maxSends),
		members:        make(map[string]member),
		sending:        make(map[string]bool),
		changed:        make(chan struct{}),
		synced:         make(chan struct{}),
	}
	n.queue = &hashicorp.TransmitLimitedQueue{RetransmitMult: gossipNodes, NumNodes: func() int { return int(n.alive.Load()) }}
	return n, nil
}

// Run takes part in the mesh until ctx ends. Then it sends the last write and announces that it leaves, which takes at
// most seven seconds, or ten if a member that does not answer is being joined, and returns once everything that it
// started has ended. The error is nil unless it could not listen. It can be called once.
//
// Upstream does not wait for its last probe, which may outlive Run by some seconds without any effect.
func (n *Node) Run(ctx context.Context) error {
	if n.started.Swap(true) {
		return errors.New("run memberlist peer: already started")
	}
	if n.cfg.Transport == nil {
		if err := upstream.TryBind(ctx, n.cfg.Listen); err != nil {
			return fmt.Errorf("run memberlist peer: %w", err)
		}
	}
	joiner := joiner{node: n}
	// The seeds decide which address is advertised.
	joiner.querySeeds(ctx)
	ml, err := hashicorp.Create(n.memberlistConfig(joiner.seeds))
	if err != nil {
		return fmt.Errorf("run memberlist peer: %w", err)
	}
	n.addr = n.ownAddr()
	close(n.bound)

	sendCtx, stopSending := context.WithCancel(context.WithoutCancel(ctx))
	var loops sync.WaitGroup
	loops.Go(func() { joiner.joinLoop(ctx, ml) })
	loops.Go(func() { n.sendLoop(sendCtx, ml) })
	loops.Go(func() { n.relayLoop(ctx, ml) })
	<-ctx.Done()
	n.flushAndLeave(sendCtx, ml)
	stopSending()
	loops.Wait()
	if err := ml.Shutdown(); err != nil {
		return fmt.Errorf("close memberlist peer: %w", err)
	}
	return nil
}

func (n *Node) flushAndLeave(ctx context.Context, ml *hashicorp.Memberlist) {
	if len(n.otherMembers()) > 0 {
		flushCtx, stop := context.WithTimeout(ctx, flushTimeout)
		defer stop()
		if err := n.Flush(flushCtx); err != nil {
			n.log.Warn("the last write did not reach all members", "error", err)
		}
	}
	if err := ml.Leave(leaveTimeout); err != nil {
		// Some members know, and the rest learn it from them or by their own probes.
		n.log.Debug("leaving the mesh was interrupted", "error", err)
	}
}

// ownAddr returns the address on which upstream listens.
func (n *Node) ownAddr() netip.AddrPort {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members[n.cfg.NodeName].addr
}

func (n *Node) isSynced() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shared.synced
}

// applyOutcome wakes the waiters, and requests the relay or broadcast, that a state change needs. The caller holds mu.
func (n *Node) applyOutcome(out outcome) {
	if out.changed {
		close(n.changed)
		n.changed = make(chan struct{})
	}
	if out.synced {
		close(n.synced)
	}
	if out.relay {
		n.requestRelay()
	}
	if out.send {
		n.revision++
		n.wroteAt, n.unsent = time.Now(), true
		notify.Send(n.wake)
	}
}

// handleMessage runs f, which processes a received message, under mu, and logs errors at most once per logInterval.
func (n *Node) handleMessage(f func(now time.Time) outcome) {
	now := time.Now()
	n.mu.Lock()
	out := f(now)
	n.applyOutcome(out)
	shouldLog := len(out.errs) > 0 && now.Sub(n.lastLogged) >= logInterval
	if shouldLog {
		n.lastLogged = now
	}
	n.mu.Unlock()
	if shouldLog {
		n.log.Warn("ignoring invalid data from a member", "error", errors.Join(out.errs...))
	}
}

// write sets or deletes the gossip record at key, and queues the change for broadcast.
func (n *Node) write(key string, r legacy.Record) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	out, err := n.shared.write(time.Now(), key, r)
	n.applyOutcome(out)
	return err
}

// delegate is upstream's delegate for the state. Its methods run on upstream's goroutines and never block.
type delegate struct{ n *Node }

var _ hashicorp.Delegate = delegate{}

// NodeMeta returns an empty slice that is not nil, as in kOps.
func (delegate) NodeMeta(int) []byte { return []byte{} }

func (s delegate) NotifyMsg(b []byte) {
	s.n.handleMessage(func(time.Time) outcome { return s.n.shared.receiveMessage(b) })
}

func (s delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return s.n.queue.GetBroadcasts(overhead, limit)
}

func (s delegate) LocalState(bool) []byte {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	return s.n.shared.fullState()
}

func (s delegate) MergeRemoteState(b []byte, _ bool) {
	s.n.handleMessage(func(now time.Time) outcome {
		return s.n.shared.receiveState(now, b, len(s.n.otherMembersLocked()) == 0)
	})
}

// aliveDelegate accepts every member. kOps has such a delegate too: with it, upstream ignores members that do not state the
// protocol versions they speak.
type aliveDelegate struct{}

var _ hashicorp.AliveDelegate = aliveDelegate{}

func (aliveDelegate) NotifyAlive(*hashicorp.Node) error { return nil }

// pingDelegate sends an empty payload with acknowledgements. kOps has such a delegate too: without it, upstream would send
// none.
type pingDelegate struct{}

var _ hashicorp.PingDelegate = pingDelegate{}

func (pingDelegate) AckPayload() []byte { return []byte{} }

func (pingDelegate) NotifyPingComplete(*hashicorp.Node, time.Duration, []byte) {}
