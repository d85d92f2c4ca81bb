package reconcile

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

type recorderKey struct{}

// A recorder journals the states of the cluster that one action or step finds.
type recorder struct {
	d *driver
	runstate.Origin
}

// RecordState journals that the cluster has entered a state or has left it, which decides how urgent a stop is. ctx is that of
// [Action.Do] or of [StepPreparer.PrepareStep], and the call is made in their goroutine. With any other context it does nothing.
func RecordState(ctx context.Context, state runstate.ClusterState, holds bool) error {
	if r, ok := ctx.Value(recorderKey{}).(recorder); ok {
		return r.record(state, holds)
	}
	return nil
}

// RunUpdate runs an update of the cluster, which counts as incomplete until it has succeeded. ctx is as for [RecordState].
func RunUpdate(ctx context.Context, update func() error) error {
	if err := RecordState(ctx, runstate.UpdateIncomplete, true); err != nil {
		return err
	}
	if err := update(); err != nil {
		return err
	}

	return RecordState(ctx, runstate.UpdateIncomplete, false)
}

func (d *driver) recorder(s plan.Planned, action string) recorder {
	return recorder{d, runstate.Origin{Step: journal.StepKey(s), Action: action}}
}

func (r recorder) attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, recorderKey{}, r)
}

// record journals a change of state. The success of one update does not complete another.
func (r recorder) record(state runstate.ClusterState, holds bool) error {
	origin, held := r.d.pos.States[state]
	isOfAnotherUpdate := held && state == runstate.UpdateIncomplete && origin != r.Origin
	if holds == held || isOfAnotherUpdate {
		return nil
	}

	note := runstate.StateNote{State: state, Ended: !holds}
	note.What = "the state " + string(state) + " has ended"
	if holds {
		note.What = "the state " + string(state) + " has begun"
	}

	return r.d.appendEntry(journal.Entry{Kind: journal.Note, Step: r.Step, Action: r.Action, Result: runstate.ResultClusterState}, note)
}

// recordReachability journals whether the API is unreachable or lacks etcd, which decides how urgent a stop is.
func (d *driver) recordReachability(s plan.Planned) error {
	state, r := d.stateOfAPI(), d.recorder(s, "")
	if err := r.record(runstate.APIUnreachable, state == runstate.APIUnreachable); err != nil {
		return err
	}

	return r.record(runstate.EtcdDown, state == runstate.EtcdDown)
}

// stateOfAPI returns [runstate.Stable] only if etcd answers, as far as the executor can ask.
func (d *driver) stateOfAPI() runstate.ClusterState {
	if d.pos.Outage != nil { // which says more
		return runstate.APIDown
	}
	if d.APIDown && !d.apiReturned {
		return runstate.APIUnreachable
	}

	for _, source := range d.ProbeSources {
		current, _ := d.meter.Outages(source.Name())
		if current.Length > d.MaxOutage {
			return runstate.APIUnreachable
		}
	}

	if checker, ok := d.Executor.(APIChecker); ok {
		return checker.CheckAPI(d.alive)
	}
	return runstate.Stable
}
