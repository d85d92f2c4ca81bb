package workload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// Config configures a [Watch]. All fields but Began, Controls, Checks, AllowsEviction and RecordStops are required.
type Config struct {
	Rules
	// Client calls the cluster's API.
	Client typed.Client
	// Controls returns the operator's current settings. Default: no workload soaks.
	Controls func() roll.Controls
	// Checks have to pass before a pod leaves an old node that is not being drained. Default: there are none.
	Checks NodeChecks
	// AllowsEviction reports whether the load balancers can do without a pod that no drain evicts. Default: they can.
	AllowsEviction func(ctx context.Context, pod types.UID) bool
	// Began is when the run was first started. Default: now.
	Began time.Time
	// Load and Save keep a value as JSON for a later process. Load leaves the value as it is if none was saved.
	Load, Save func(ctx context.Context, value any) error
	// GiveUp records that the run goes on without a workload, and why. It may be told of one several times.
	GiveUp func(workload, why string) error
	// RecordStops records why some working pods may be stopped, by NAMESPACE/NAME, before they are. Default: nothing is recorded.
	RecordStops func(ctx context.Context, reasons map[string]string) error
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
	soak     roll.Soak
	facts    map[read]fact
	failures map[string]error
	// blind is true if an observation has failed since the last one.
	blind    bool
	stopping bool
	// hasLateCrash is true if any decision has had one.
	hasLateCrash bool
	// logged has the notes that the operator has seen.
	logged map[string]bool
	// recorded has the reasons that [Config.RecordStops] was given.
	recorded map[podID]Reason

	mu sync.Mutex // guards what follows, and the drains' fields
	// drains are in the order in which they have announced their pods.
	drains    []*Drain
	evictable map[podID]Reason
	// decided is closed and replaced when evictable changes.
	decided chan struct{}
}

// NewWatch returns a watch that continues from the stored ledger, if there is one. It makes no API calls.
func NewWatch(c Config) *Watch {
	c.Began = cmp.Or(c.Began, time.Now())
	return &Watch{Config: c, facts: map[read]fact{}, logged: map[string]bool{}, recorded: map[podID]Reason{}, decided: make(chan struct{})}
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
	if w.Controls != nil {
		o.applyControls(w.Rules, w.Controls(), s)
	}
	w.applyVerdicts(o, s)

	d := w.decide(ctx, o)
	if d.err != nil {
		return nil, d.err
	}
	if err := w.commit(ctx, d); err != nil {
		return nil, err
	}

	w.informChecks(d)
	w.signal(d)
	w.failures = w.change(ctx, d)

	return d.absences, w.putBackCrashing(ctx, d.crashing)
}

// Soak returns what the latest observation has shown of the workloads that soak.
func (w *Watch) Soak() roll.Soak { return w.soak }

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
	w.absences, w.soak, w.hasLateCrash = d.absences, d.soak, w.hasLateCrash || d.hasLateCrash

	if err := w.recordStops(ctx, d); err != nil {
		return err
	}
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

// recordStops records the reasons of a decision that are new.
func (w *Watch) recordStops(ctx context.Context, d decision) error {
	reasons := map[string]string{}
	for id, reason := range d.evictable {
		if reason != doesNotWork && reason != w.recorded[id] {
			reasons[id.key()] = string(reason)
		}
	}
	if len(reasons) == 0 || w.RecordStops == nil {
		return nil
	}

	if err := w.RecordStops(ctx, reasons); err != nil {
		return err
	}
	maps.Copy(w.recorded, d.evictable)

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
