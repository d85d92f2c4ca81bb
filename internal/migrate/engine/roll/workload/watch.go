package workload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// Config configures a [Watch]. All fields but Began are required.
type Config struct {
	Rules
	// Client calls the cluster's API.
	Client typed.Client
	// Began is when the run was first started. Default: now.
	Began time.Time
	// Load and Save keep a value as JSON for a later process. Load leaves the value as it is if none was saved.
	Load, Save func(ctx context.Context, value any) error
	// GiveUp records that the run goes on without a workload, and why. It may be told of one several times.
	GiveUp func(workload, why string) error
	// Log tells the operator something.
	Log func(line string)
}

// A Watch moves the pods of one roll. Only [Watch.BeginDrain] and the methods of a [Drain] may be called concurrently with others.
type Watch struct {
	Config
	reader *nextpod.Reader

	// ledger is nil until it is loaded. saved is what the store has.
	ledger *ledger
	saved  []byte
	// seen is the latest observation, and absences are its result.
	seen     *observation
	absences []roll.Absence
	facts    map[read]fact
	failures map[string]error
	// blind is true if an observation has failed since the last one.
	blind    bool
	stopping bool
	// logged has the notes that the operator has seen.
	logged map[string]bool

	mu sync.Mutex // guards what follows, and the drains' fields
	// drains are in the order in which they began.
	drains    []*Drain
	evictable map[podID]bool
	// decided is closed and replaced when evictable changes.
	decided chan struct{}
}

// NewWatch returns a watch that continues from the stored ledger, if there is one. It makes no API calls.
func NewWatch(c Config) *Watch {
	c.Began = cmp.Or(c.Began, time.Now())
	return &Watch{Config: c, facts: map[read]fact{}, logged: map[string]bool{}, decided: make(chan struct{})}
}

// Observe takes a snapshot with the cluster's pods, which were listed after s.Time. It takes the next step of each move, and returns the
// workloads that the roll has to wait for.
func (w *Watch) Observe(ctx context.Context, s roll.Snapshot, pods []Pod) ([]roll.Absence, error) {
	if err := w.load(ctx); err != nil {
		return nil, err
	}
	if w.ledger.NodesClosed || hasClosedNodes(s) {
		if err := w.openNodes(ctx); err != nil {
			return nil, err
		}
	}

	o := newObservation(w.Rules, s, pods, w.seen)
	o.booting = o.booting || w.blind
	o.drains, o.stopping, o.facts, o.failures = w.drainRequests(), w.stopping, w.facts, w.failures
	w.seen, w.blind = o, false

	d := w.decide(ctx, o)
	if err := w.commit(ctx, d); err != nil {
		return nil, err
	}

	w.signal(d)
	w.failures = w.change(ctx, d)

	return d.absences, nil
}

func hasClosedNodes(s roll.Snapshot) bool {
	for _, g := range s.Groups {
		for _, i := range g.Instances {
			if i.Node != nil && i.Node.Closed {
				return true
			}
		}
	}

	return false
}

// MissedObservation tells the watch that the cluster could not be observed, so that a node may have joined unnoticed.
func (w *Watch) MissedObservation() { w.blind = true }

// decide reads what the decision about an observation needs, and returns that decision. One answer may raise the next question.
func (w *Watch) decide(ctx context.Context, o *observation) decision {
	const mostRounds = 8
	maps.DeleteFunc(w.facts, func(_ read, f fact) bool { return o.now.Sub(f.at) > forgotten })

	d := decide(w.Rules, w.ledger, o)
	for round := 0; len(d.reads) > 0 && round < mostRounds; round++ {
		w.readAll(ctx, d.reads, o.now)
		d = decide(w.Rules, w.ledger, o)
	}

	return d
}

// commit stores a decision, and tells the operator of it. Nothing follows from a decision that has not been stored.
func (w *Watch) commit(ctx context.Context, d decision) error {
	if err := w.save(ctx, d.ledger); err != nil {
		return err
	}
	w.absences = d.absences

	for _, given := range d.givenUp {
		if err := w.GiveUp(given.Subject, given.Reason); err != nil {
			return err
		}
	}

	for _, line := range d.notes {
		w.logOnce(line, line)
	}
	for _, a := range d.absences {
		if a.IsDown {
			w.logOnce(a.Subject, "THIS IS URGENT: "+a.Subject+" has no ready pod: "+a.Why)
		}
	}

	return nil
}

func (w *Watch) logOnce(key, line string) {
	if !w.logged[key] {
		w.logged[key] = true
		w.Log(line)
	}
}

// load continues from what an earlier roll has stored, once. A rollback does without that, since it has to be possible.
func (w *Watch) load(ctx context.Context) error {
	if w.ledger != nil {
		return nil
	}

	var s stored
	if err := w.Load(ctx, &s); err != nil && !w.Rollback {
		return err
	}

	l := s.open()
	switch {
	case w.Rollback && !l.Rollback:
		l.turnBack()
	case !w.Rollback && l.Rollback: // the run goes forward again
		l.turnBack()
		l.Rollback = false
	}
	l.Began = cmp.Or(l.Began, w.Began)
	w.ledger, w.reader = l, nextpod.NewReader(w.Client)

	return nil
}

// save makes a ledger the current one, and stores it if it has changed. A rollback goes on if that fails.
func (w *Watch) save(ctx context.Context, l *ledger) error {
	data, err := json.Marshal(l)
	if err != nil {
		return err
	}

	if !bytes.Equal(data, w.saved) {
		err := w.Save(ctx, json.RawMessage(data))
		if err != nil && !w.Rollback {
			return err
		}
	}
	w.ledger, w.saved = l, data

	return nil
}

// A Drain is the eviction of one node's pods, for as long as the roll tries it.
type Drain struct {
	watch *Watch
	drainRequest
	// heldUp is the last time at which it waited for something that has a deadline of its own.
	heldUp time.Time
}

// BeginDrain registers the drain of a node. The caller calls [Drain.End].
func (w *Watch) BeginDrain(node string) *Drain {
	w.mu.Lock()
	defer w.mu.Unlock()

	d := &Drain{watch: w, node: node}
	w.drains = append(w.drains, d)

	return d
}

// End tells the watch that the drain evicts no more pods.
func (d *Drain) End() {
	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	d.watch.drains = slices.DeleteFunc(d.watch.drains, func(other *Drain) bool { return other == d })
}

// HeldUp returns the last time at which the drain had to wait for a move; zero if it never had to. The watch has a deadline for those, so
// that time need not count against the drain's own.
func (d *Drain) HeldUp() time.Time {
	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	return d.heldUp
}

// Announce says which pods the node had after it was cordoned.
func (d *Drain) Announce(pods []corev1.Pod) {
	ids := make([]podID, len(pods))
	for n := range pods {
		ids[n] = idOf(&pods[n])
	}

	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	d.pods, d.listed = ids, time.Now()
}

// AwaitTurn returns when one of those pods may be evicted, or ctx has ended. A later observation may take that back.
func (d *Drain) AwaitTurn(ctx context.Context, pod *corev1.Pod) error {
	if p := Summarize(pod); p.unwatched || !p.live {
		return nil
	}

	for {
		d.watch.mu.Lock()
		mayGo, decided := d.watch.evictable[idOf(pod)], d.watch.decided
		d.watch.mu.Unlock()

		if mayGo {
			return nil
		}

		select {
		case <-decided:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// drainRequests returns the drains that have announced their pods.
func (w *Watch) drainRequests() (all []drainRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, d := range w.drains {
		if !d.listed.IsZero() {
			all = append(all, d.drainRequest)
		}
	}

	return all
}

// signal tells the drains of a decision.
func (w *Watch) signal(decided decision) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, d := range w.drains {
		if decided.heldUp[d.node] {
			d.heldUp = time.Now()
		}
	}

	w.evictable = decided.evictable
	close(w.decided)
	w.decided = make(chan struct{})
}
