package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// ClusterStatus is the status of one cluster in a fleet.
type ClusterStatus struct {
	Name string `json:"name"`
	Wave int    `json:"wave"` // from 1
	wave.Position
	// RunState is zero if the journal cannot be read. Position.Phase is the fleet's interpretation of it.
	journal.RunState
	Steps int `json:"steps"`
	Done  int `json:"done"`
	// Why is the step that it is at, or what stopped it, in one line.
	Why string `json:"why,omitempty"`
	// Approved are the numbers of approved steps that have not started.
	Approved []int `json:"approved,omitempty"`

	cluster wave.Cluster
	run     runstate.Status
	entries int // in its journal
}

// String returns the state of the cluster's run and its reason, and whether the fleet has given up on the cluster.
func (s ClusterStatus) String() string {
	label := s.State.String()
	switch {
	case s.Phase == wave.Unknown:
		label = "unreadable"
	case s.Phase.Ended() && !s.Begun:
		label = string(s.Phase)
	case s.Phase == wave.Failed, s.Phase == wave.Skipped:
		label = fmt.Sprintf("%s (%s)", s.Phase, s.State)
	case s.Phase != wave.Done && !s.State.Active():
		label = strings.TrimSpace(label + " " + s.When())
	}
	if s.Why == "" {
		return label
	}
	return label + ": " + s.Why
}

// LockedError returns a [*lock.HeldError] that names the process that is migrating the cluster.
func (s ClusterStatus) LockedError() error {
	return fmt.Errorf("%s is %w", s.Name, &lock.HeldError{State: s.run.Lock})
}

// State summarizes a fleet's status in one word.
type State string

// The states. Where several apply, the first is the fleet's.
const (
	Unknown          State = "blind" // a cluster's journal cannot be read
	Done             State = "done"
	Incomplete       State = "incomplete" // all waves have passed, but some clusters were not migrated
	Paused           State = "paused"
	AwaitingApproval State = "holding"
	Halted           State = "halted" // more clusters have failed than their wave tolerates
	OutOfHours       State = "out-of-hours"
	Migrating        State = "moving"
	Idle             State = "idle"
)

// Label returns the state in words.
func (s State) Label() string {
	switch s {
	case Unknown:
		return "unknown"
	case AwaitingApproval:
		return journal.StateAwaitingApproval.String()
	case OutOfHours:
		return "outside the maintenance window"
	case Migrating:
		return journal.StateRunning.String()
	case Idle:
		return journal.StateNotRunning.String()
	}
	return string(s)
}

// Status is the status of a fleet.
type Status struct {
	Fleet string `json:"fleet"`
	State State  `json:"state"`
	Waves int    `json:"waves"`
	// Passed counts the waves that have passed.
	Passed   int               `json:"passed"`
	Paused   *runstate.Request `json:"paused,omitempty"`
	Clusters []ClusterStatus   `json:"clusters"`
}

// In returns the clusters that are in a phase.
func (s Status) In(p wave.Phase) []ClusterStatus {
	return slices.DeleteFunc(slices.Clone(s.Clusters), func(c ClusterStatus) bool { return c.Phase != p })
}

// Status reads every cluster's journal. One that cannot be read is [wave.Unknown].
func (f Fleet) Status(ctx context.Context) (Status, error) {
	c, err := f.loadControl(ctx)
	if err != nil {
		return Status{}, err
	}
	s := Status{Fleet: f.Short(), Waves: len(f.Waves), Passed: c.Passed, Paused: c.Paused}
	halted := false
	for n := range f.Waves {
		all, turn := f.newWaveWatcher(n).readStatusesAndSchedule(ctx, c)
		s.Clusters = append(s.Clusters, all...)
		if n == s.Passed {
			if halted = turn.Halted; turn.Passed() {
				s.Passed++
			}
		}
	}
	s.State = s.state(halted, f.Budget.Hours.Open(time.Now()))
	return s, ctx.Err()
}

// InProgress reports whether the fleet has been started or paused, and has waves left.
func (f Fleet) InProgress(ctx context.Context) (bool, error) {
	c, err := f.loadControl(ctx)
	if err != nil || c.Fleet == "" {
		return false, err
	}
	s, err := f.Status(ctx)
	return s.Passed < s.Waves, err
}

// state derives the fleet's state. halted: too many clusters have failed. open: the maintenance window is open.
func (s Status) state(halted, open bool) State {
	switch {
	case len(s.In(wave.Unknown)) > 0:
		return Unknown
	case len(s.In(wave.Done))+len(s.In(wave.Skipped)) == len(s.Clusters):
		return Done
	case s.Passed >= s.Waves:
		return Incomplete
	case s.Paused != nil:
		return Paused
	case len(s.In(wave.AwaitingApproval)) > 0:
		return AwaitingApproval
	case halted:
		return Halted
	case !open:
		return OutOfHours
	case len(s.In(wave.Migrating)) > 0:
		return Migrating
	}
	return Idle
}

// waveWatcher polls the runs of one wave.
type waveWatcher struct {
	fleet Fleet
	index int
	runs  []runstate.Watcher
}

func (f Fleet) newWaveWatcher(index int) *waveWatcher {
	w := &waveWatcher{fleet: f, index: index}
	for _, m := range f.Waves[index].Clusters {
		w.runs = append(w.runs, runstate.Watcher{Store: f.Stores[m.State], Plan: m.Plan})
	}
	return w
}

// parallel bounds the clusters that are read at once.
const parallel = 8

// readStatusesAndSchedule reads the status of each of the wave's clusters, and decides which are due.
func (w *waveWatcher) readStatusesAndSchedule(ctx context.Context, c Control) ([]ClusterStatus, wave.Turn) {
	current := w.fleet.Waves[w.index]
	all, at := make([]ClusterStatus, len(w.runs)), make([]wave.Position, len(w.runs))
	var reading errgroup.Group
	reading.SetLimit(parallel)
	for i, m := range current.Clusters {
		reading.Go(func() error {
			s := ClusterStatus{Name: m.Name, Wave: w.index + 1, Steps: len(m.Plan.Steps), cluster: m}
			_, s.Retried = c.Retried[m.Name]
			readErr := s.readLockAndJournal(ctx, &w.runs[i])
			s.Phase, s.Why = s.phaseAndReason(c, readErr)
			s.Why = oneLine(s.Why)
			for _, step := range s.approvedSteps() {
				s.Approved = append(s.Approved, step.Number)
			}
			all[i], at[i] = s, s.Position
			return nil
		})
	}
	_ = reading.Wait() // errors are in the clusters' statuses
	return all, current.Turn(w.fleet.Budget, at)
}

func (s *ClusterStatus) readLockAndJournal(ctx context.Context, w *runstate.Watcher) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	// Read the lock first: once it is free, the journal shows how its holder ended.
	l, err := lock.Inspect(ctx, w.Store, runstate.LockKey(s.Name))
	if err != nil {
		return err
	}
	s.InUse = l.Held(time.Now()) && !l.Orphaned()
	r, err := w.Read(ctx)
	if err != nil {
		return err
	}
	s.entries, s.Begun = len(r.Entries), len(r.Entries) > 0
	if s.RunState, err = r.State(l, time.Now()); err != nil {
		return err
	}
	s.run, err = r.Status(l)
	if s.Done = s.run.Reached; s.run.Pass.Direction == journal.Forward {
		s.Done = s.run.Pass.After + s.run.Pass.Done
	}
	return err
}

// phaseAndReason returns the cluster's phase and the reason. readErr is set if its run could not be read. Unlike the
// state of a run, the phase depends on the fleet: a failure lasts until a retry, and a pause of the whole fleet does
// not count.
func (s *ClusterStatus) phaseAndReason(c Control, readErr error) (wave.Phase, string) {
	hasNewEntries := s.entries > c.Retried[s.Name]
	switch pause := s.run.Control.Paused; {
	case s.State == journal.StateDone:
		return wave.Done, ""
	case slices.Contains(c.Skipped, s.Name):
		return wave.Skipped, ""
	case hasNewEntries && s.run.Pass.Direction == journal.Back:
		return wave.Failed, "muster rollback was run"
	case hasNewEntries && s.run.Pass.Direction == journal.Abort:
		return wave.Failed, "muster reconcile abort was run"
	case hasNewEntries && s.run.Ended == runstate.EndedStopped:
		return wave.Failed, s.Step + ": " + s.run.Why
	case c.Failed[s.Name] != "":
		return wave.Failed, c.Failed[s.Name]
	case readErr != nil:
		return wave.Unknown, readErr.Error()
	case s.Wave <= c.Passed && !s.Begun:
		return wave.Skipped, "its wave has ended and its journal no longer exists, as after kops delete cluster"
	case pause != nil && pause.By != fleetPauseAuthor:
		return wave.Paused, s.Detail()
	case s.run.IsAwaitingApproval():
		next, _ := s.run.Next()
		return wave.AwaitingApproval, s.Detail() + s.DowntimeNotice(next)
	case s.InUse:
		return wave.Migrating, cmp.Or(s.Detail(), "locked by "+s.run.Lock.Owner)
	}
	return wave.Waiting, s.Detail()
}

// oneLine returns a reason's first line, cut to fit a table and keep the fleet's record small. The journal has it all.
func oneLine(why string) string {
	line, _, _ := strings.Cut(why, "\n")
	return fmt.Sprintf("%.400s", line)
}
