package reconcile

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// This file has what a run does while the API is down: it records the outage, and a rollback ends it.

// Supervisor is a [roll.Supervisor] that is also told about the API. Its own methods are not called concurrently with Begin,
// Terminating or Finish.
type Supervisor interface {
	roll.Supervisor
	roll.Watcher
	// APIDown records that the API does not work. It calls describe only if a new description is due.
	APIDown(describe func() []journal.Successor) error
	// APIUp records that it works.
	APIUp() error
	// FollowVolumes records when the only control-plane node, which this process has terminated, has released the etcd volumes. It asks
	// hasReleased until then.
	FollowVolumes(hasReleased func(id string) bool) error
	// Discarding records and reports that a successor which has never served is about to be terminated, and why.
	Discarding(id, reason string) error
	// Recording returns a context for [RecordState], in the roll's own goroutine.
	Recording(context.Context) context.Context
	// IsTerminating reports whether the termination of an instance has begun, and has not failed.
	IsTerminating(id string) bool
	// Note is Log for a line that the operator sees also without -v.
	Note(line string)
	// GiveUp records that the run goes on without a workload, and why.
	GiveUp(workload, why string) error
	// LeaveWorkloads is told which workloads a cleanup has left unable to move, or without some of their pods.
	LeaveWorkloads([]roll.Absence)
	// NodeGates returns the operator's checks that come before the pods of a node move; nil if there are none.
	NodeGates() *NodeGates
}

// Recoverer is an executor that can bring the API back in a rollback.
type Recoverer interface {
	// Recover returns when the API works, which may be at once. It is called when the control plane's launch templates are restored,
	// before the first step that needs the API.
	Recover(ctx context.Context, s Supervisor, j roll.Journal) error
}

const (
	// minOutage is how long the API must fail before that is recorded, unless it was to be expected.
	minOutage = 30 * time.Second
	// describeInterval is the least time between two descriptions of the successors.
	describeInterval = 20 * time.Second
)

// outageWatch is what one process remembers of an outage, beside the journal.
type outageWatch struct {
	failingSince, described time.Time
	// announced and overdue are true once the operator has been told of the outage, and that it lasts longer than announced.
	announced, overdue bool
	// volumesFree is true once the journal says so.
	volumesFree bool
}

// APIDown journals and reports how the successors are, whenever that has changed.
func (s *supervisor) APIDown(describe func() []journal.Successor) error {
	d, w := s.d, &s.d.outage
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}

	isKnown := d.pos.Outage != nil || d.APIDown
	mayBeAHiccup := !isKnown && time.Since(w.failingSince) < minOutage
	if mayBeAHiccup || time.Since(w.described) < describeInterval {
		return nil
	}

	var before []journal.Successor
	if d.pos.Outage != nil {
		before = d.pos.Outage.Successors
	}

	successors := describe()
	becomesOverdue := d.pos.Outage != nil && d.pos.Outage.IsOverdue(time.Now()) && !d.pos.Outage.IsOverdue(d.pos.Outage.Observed)
	isNews := d.pos.Outage == nil || becomesOverdue || !reflect.DeepEqual(successors, before)
	w.described = time.Now()

	if isNews {
		if err := d.appendEntry(journal.Entry{Kind: journal.Note, Step: journal.StepKey(s.step), Result: runstate.ResultAPIDown}, journal.OutageDetail{Successors: successors}); err != nil {
			return err
		}
	}

	s.reportOutage(lists.Map(before, journal.Successor.String))
	return nil
}

// FollowVolumes journals how long the release has taken. The estimate of the outage rests on that time.
func (s *supervisor) FollowVolumes(hasReleased func(id string) bool) error {
	outage := s.d.pos.Outage
	isOwn := outage != nil && s.IsTerminating(outage.Terminated)
	if !isOwn || s.d.outage.volumesFree || !hasReleased(outage.Terminated) {
		return nil
	}

	s.d.outage.volumesFree = true
	what := fmt.Sprintf("%s has released the etcd volumes, at most %.0f s after its termination", outage.Terminated, time.Since(outage.TerminatedAt).Seconds())

	return s.noteInstance(runstate.ResultVolumesFree, outage.Terminated, what)
}

// Discarding differs from Terminating in that no outage follows.
func (s *supervisor) Discarding(id, reason string) error {
	what := "terminating " + id + ": " + reason
	if err := s.noteInstance(runstate.ResultDiscarding, id, what); err != nil {
		return err
	}

	s.Note(what)
	return nil
}

// noteInstance journals what happens to an instance.
func (s *supervisor) noteInstance(result, id, what string) error {
	e := journal.Entry{Kind: journal.Note, Step: journal.StepKey(s.step), Action: s.action, Result: result}
	return s.d.appendEntry(e, journal.NoteDetail{What: what, Instance: id})
}

// reportOutage prints what is new. known are the descriptions of the successors at the last call.
func (s *supervisor) reportOutage(known []string) {
	d, w, outage := s.d, &s.d.outage, s.d.pos.Outage
	if !w.announced {
		if !d.APIDown { // or the command has said so
			d.Progress.Note("the API is down: " + outage.Headline())
		}
		w.announced, known = true, nil
	}

	becomesOverdue := !w.overdue && outage.IsOverdue(time.Now())
	if d.Direction == journal.Forward && becomesOverdue {
		w.overdue = true
		d.Progress.Note("the outage lasts longer than expected")

		for _, line := range outage.Details() {
			d.Progress.Output(line)
		}

		if runstate.CanRollBack(d.Plan, d.pos.Reached) {
			d.Progress.Note("to bring the API back, press Ctrl-C, and run the rollback that is then printed")
		}

		return
	}

	for _, successor := range outage.Successors {
		if !slices.Contains(known, successor.String()) {
			d.Progress.Output(successor.String())
		}
	}
}

// APIUp journals the end of an outage.
func (s *supervisor) APIUp() error {
	d := s.d
	announced := d.outage.announced
	d.apiReturned = true
	d.outage = outageWatch{}

	if d.pos.Outage == nil {
		return nil
	}

	if announced {
		d.Progress.Note("the API is back")
	}

	return d.appendEntry(journal.Entry{Kind: journal.Note, Step: journal.StepKey(s.step), Result: runstate.ResultAPIUp}, nil)
}

// recover has the executor bring the API back, once in each process that rolls back.
func (d *driver) recover(ctx context.Context, s plan.Planned) error {
	if d.pos.Pass.Direction != journal.Back || d.recovered {
		return nil
	}

	if r, ok := d.Executor.(Recoverer); ok {
		sup := &supervisor{d: d, step: s, output: &outputLog{progress: d.Progress}}
		if err := r.Recover(ctx, sup, d.rollJournal()); err != nil {
			return stopUnknown(ctx, err)
		}
	}

	d.recovered = true
	return nil
}

// isWithoutAPI reports whether the run began while the API was down, and has not reached the step that waits for it. Until then it
// measures nothing, and leaves out the operator's own checks, which would keep it from bringing the API back.
func (d *driver) isWithoutAPI() bool {
	return d.APIDown && d.pos.Pass.Direction == journal.Back && !d.recovered
}

// canCleanUpLater reports whether a cleanup failed only for lack of the API, which the rollback that begins with b will bring back.
// [Recoverer.Recover] then returns the nodes to service.
func canCleanUpLater(err error, b journal.BegunDetail) bool {
	_, unobserved := errors.AsType[*roll.UnobservedError](err)
	return unobserved && b.Direction == journal.Back && b.After == 0
}
