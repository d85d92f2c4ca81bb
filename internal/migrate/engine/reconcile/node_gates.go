package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const (
	// mostNodeChecks bounds how many nodes are checked at once. A node that waits for its next attempt does not count.
	mostNodeChecks = 8
	// verdictLifetime is how long the verdict on a node holds. What a gate has moved off the node may come back later.
	verdictLifetime = time.Minute
)

// NodeGates checks the operator's gates before the pods of a node move, for one roll. It starts without verdicts, so a run that is resumed
// checks each node again. Its exported methods are safe for concurrent use.
type NodeGates struct {
	d     *driver
	step  plan.Planned
	gates []Gate
	slots chan struct{}
	// background has the checks of [NodeGates.Begin], and ctx is their context.
	background sync.WaitGroup
	ctx        context.Context
	cancel     context.CancelFunc

	mu    sync.Mutex // guards what follows, and the nodes' fields
	nodes map[string]*gatedNode
	// podsMoved is the last time at which pods were moving.
	podsMoved time.Time
	// unrecorded has the results that the journal lacks. Of the failures, it gets only the first, which stops the roll.
	unrecorded []journal.GateResult
	hasFailed  bool
}

type gatedNode struct {
	// turn is held during a check, since two commands that prepare the same node might undo each other's work.
	turn chan struct{}
	// last is the result of the latest check, which ended at checkedAt.
	last      journal.GateResult
	checkedAt time.Time
	hasPassed bool
	// isBegun is true while it has a check in the background.
	isBegun bool
}

func (n *gatedNode) hasVerdict() bool { return time.Since(n.checkedAt) < verdictLifetime }

// newNodeGates returns nil if the operator has no gate for nodes. Otherwise the caller calls [NodeGates.end].
func (d *driver) newNodeGates(ctx context.Context, s plan.Planned) *NodeGates {
	gates := slices.DeleteFunc(slices.Clone(d.Gates), func(g Gate) bool { return g.CheckAt == nil })
	if len(gates) == 0 || d.isWithoutAPI() {
		return nil
	}

	n := &NodeGates{d: d, step: s, gates: gates, slots: make(chan struct{}, mostNodeChecks), nodes: map[string]*gatedNode{}}
	n.ctx, n.cancel = context.WithCancel(ctx)

	return n
}

// node returns the state of a node. The caller holds n.mu.
func (n *NodeGates) node(name string) *gatedNode {
	if n.nodes[name] == nil {
		n.nodes[name] = &gatedNode{turn: make(chan struct{}, 1)}
	}
	return n.nodes[name]
}

// Verdicts reports for each node with a recent verdict whether it has passed.
func (n *NodeGates) Verdicts() map[string]bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	verdicts := map[string]bool{}
	for name, node := range n.nodes {
		if node.hasVerdict() {
			verdicts[name] = node.last.Verdict == journal.Pass
		}
	}

	return verdicts
}

// Begin checks a node once, in the background, for a pod that would move before the node's drain. A failure only keeps that pod where it is.
func (n *NodeGates) Begin(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()

	node := n.node(name)
	if node.isBegun || n.ctx.Err() != nil {
		return
	}

	node.isBegun = true
	n.background.Go(func() {
		_, _ = n.check(n.ctx, name) // Verdicts has the result

		n.mu.Lock()
		defer n.mu.Unlock()
		node.isBegun = false
	})
}

// PodsAreMoving restarts the timeouts of the nodes that have not passed. A gate may fail only because pods of other nodes are missing, or
// wait for one of them to run on a new node.
func (n *NodeGates) PodsAreMoving() {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.podsMoved = time.Now()
}

// Await checks a node until it passes. Its error stops the run. The timeout begins with the first result, so a queue does not use it up.
func (n *NodeGates) Await(ctx context.Context, name string) error {
	wait := roll.Wait{Subject: gateSubject + " of " + name}
	defer n.d.timekeeper.Awaiting(roll.Wait{Subject: wait.Subject})

	for {
		result, err := n.check(ctx, name)
		if err != nil || result.Verdict == journal.Pass {
			return err
		}

		g := n.gates[slices.IndexFunc(n.gates, func(g Gate) bool { return g.Name == result.Name })]
		every := cmp.Or(g.Every, time.Second)

		wait.What, wait.Since = fmt.Sprintf("check %q: %s", g.Name, result.Reason), cmp.Or(wait.Since, time.Now())
		wait.Until = n.deadline(wait.Since, g)
		if time.Until(wait.Until) < every {
			return n.fail(result, time.Since(wait.Since))
		}

		n.d.timekeeper.Awaiting(wait)
		if !sleep(ctx, every) {
			return context.Cause(ctx)
		}
	}
}

func (n *NodeGates) deadline(failingSince time.Time, g Gate) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.podsMoved.After(failingSince) {
		return n.podsMoved.Add(g.Within)
	}
	return failingSince.Add(g.Within)
}

// fail returns the stop for a result that has lasted for too long.
func (n *NodeGates) fail(result journal.GateResult, lasted time.Duration) error {
	result.Reason = fmt.Sprintf("%s (after %s)", result.Reason, humanize.Duration(lasted.Round(time.Second)))

	n.mu.Lock()
	defer n.mu.Unlock()

	if !n.hasFailed {
		n.unrecorded, n.hasFailed = append(n.unrecorded, result), true
	}

	return stopf(runstate.CauseCheck, "%s", describeFailedCheck(&result))
}

// check checks the gates in order, unless the node has passed recently. It returns the first result that is no pass, or else the last. It
// fails only if ctx ends.
func (n *NodeGates) check(ctx context.Context, name string) (journal.GateResult, error) {
	n.mu.Lock()
	node := n.node(name)
	n.mu.Unlock()

	if !acquire(ctx, node.turn) {
		return journal.GateResult{}, context.Cause(ctx)
	}
	defer func() { <-node.turn }()

	// Only the holder of the turn writes these fields.
	if node.hasVerdict() && node.last.Verdict == journal.Pass {
		return node.last, nil
	}

	if !acquire(ctx, n.slots) {
		return journal.GateResult{}, context.Cause(ctx)
	}
	defer func() { <-n.slots }()

	results := n.runGates(ctx, name)
	if ctx.Err() != nil {
		return journal.GateResult{}, context.Cause(ctx)
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	node.last, node.checkedAt = results[len(results)-1], time.Now()
	if node.last.Verdict == journal.Pass && !node.hasPassed && !n.hasFailed {
		n.unrecorded, node.hasPassed = append(n.unrecorded, results...), true
	}

	return node.last, nil
}

// runGates checks each gate once, until one does not pass.
func (n *NodeGates) runGates(ctx context.Context, name string) (results []journal.GateResult) {
	for _, g := range n.gates {
		began := time.Now()
		verdict, reason, _ := g.at(Moment{When: BeforePodsMove, Step: n.step.ID, Node: name}).checkOnce(ctx)

		reason = "before the pods of node " + name + " move: " + reason
		results = append(results, journal.GateResult{Name: g.Name, Verdict: verdict, Reason: reason, Took: time.Since(began)})
		if verdict != journal.Pass {
			break
		}
	}

	return results
}

// acquire takes a place in a semaphore; false means that ctx ended first.
func acquire(ctx context.Context, semaphore chan<- struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// record journals the new results. Only the roll's own goroutine calls it. n may be nil.
func (n *NodeGates) record() error {
	if n == nil {
		return nil
	}

	n.mu.Lock()
	results := n.unrecorded
	n.unrecorded = nil
	n.mu.Unlock()

	for _, result := range results {
		if err := n.d.recordGate(n.step, Action{ID: runstate.RollID}, result); err != nil {
			return err
		}
	}

	return nil
}

// end cancels the checks in the background, and journals what is left. n may be nil.
func (n *NodeGates) end() error {
	if n == nil {
		return nil
	}

	n.mu.Lock()
	n.cancel()
	n.mu.Unlock()
	n.background.Wait()

	return n.record()
}
