// Package status says where a run is, how urgent that is, and what to type next. The command muster status, the web page and the report
// all show a [View], and have no words of their own for these things.
//
// A view follows from the run's record and the cluster's lock, so it needs no access to the cluster.
package status

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// A Reader is what a view knows about the machine on which its commands will be typed.
type Reader struct {
	Commands runstate.Commands
	// Kubectl is how commands reach the cluster's API.
	Kubectl shell.Target
	// ForeignArgs are the flags that have to be passed again on that machine, as the journal has them.
	ForeignArgs shell.Line
}

// A Run is what has been read of a run, for one reader.
type Run struct {
	Reader
	Record runstate.Record
	Status runstate.Status
	// Unsafe is the result of [Run.CheckResumable].
	Unsafe *plan.FileError
}

// CheckResumable returns why this release would refuse to resume the run; nil if it would not. That may take a search of the plan's states.
func (r Run) CheckResumable(ctx context.Context, now time.Time) *plan.FileError {
	st := r.Status
	isUnfinishedMigration := st.Over == "" && st.Pass.Direction == journal.Forward
	if !isUnfinishedMigration || st.Lock.Alive(now) {
		return nil
	}

	refusal, _ := errors.AsType[*plan.FileError](r.Record.Plan.Resumable(ctx, "plan "+st.Run, r.Commands.Target, st.Pass.Done))

	return refusal
}

// AddLeftovers adds to a stop what the run has left in the cluster; see [runstate.Record.AddLeftovers].
func (r Run) AddLeftovers(ctx context.Context, st store.Store, stop runstate.Stop, now time.Time) runstate.Stop {
	isWatched := r.Status.Lock.Alive(now) // a live process looks after its own pods, also while it waits
	if stop.Cause == "" || isWatched {
		return stop
	}

	return r.Record.AddLeftovers(ctx, st, stop, r.Kubectl)
}

// HasUnwatchedOutage reports whether the journal has an outage that no process follows. Only the cloud can tell whether it has ended.
func (r Run) HasUnwatchedOutage(state journal.RunState) bool {
	return state.Outage != nil && !r.Status.Lock.Alive(state.AsOf)
}

// A View is a run at one time.
type View struct {
	journal.RunState
	Run
	// Stop is zero while a process works on the run, and at an approval.
	Stop runstate.Stop
	// Rollback is nil if none applies.
	Rollback *runstate.Rollback
}

// View returns the view of the run in a state, which [runstate.Record.State] computes. It lacks the leftovers, which [Run.ReadView] adds.
func (r Run) View(state journal.RunState) View {
	v := View{RunState: state, Run: r}
	if !state.State.Active() && state.State != journal.StateAwaitingApproval {
		v.Stop = r.Record.Stop(state.Outage, state.AsOf)
	}
	if state.State == journal.StateAwaitingManual && v.Stop.Cause != "" { // a process that waits has journaled no end
		v.Stop.Cause = runstate.CauseWaiting
	}

	if rollback, ok := r.Record.Rollback(); ok && state.State != journal.StateDone {
		v.Rollback = &rollback
	}

	return v
}

// ReadView is [Run.View] with the leftovers that the state store names. They can make a stop urgent.
func (r Run) ReadView(ctx context.Context, st store.Store, state journal.RunState) View {
	v := r.View(state)
	v.Stop = r.AddLeftovers(ctx, st, v.Stop, state.AsOf)

	return v
}

// Text returns the view for a terminal: the state first, and the commands to type next last.
func (v View) Text() string {
	paragraphs := []string{v.Summary(), v.Stop.String(), v.Workloads().String(), v.Facts().String(), v.Suggestions().String()}

	return strings.Join(slices.DeleteFunc(paragraphs, func(text string) bool { return text == "" }), "\n\n")
}

// Workloads returns the table of the workloads that have stopped the run.
func (v View) Workloads() runstate.WorkloadTable {
	table := v.Commands.WorkloadTable(v.Stop, v.Status.Pass.Direction, v.Kubectl)
	table.AsOf = v.Stop.CountedAt

	return table
}

// CanRollBack reports whether the run has something to undo, and a rollback that does so.
func (v View) CanRollBack() bool { return v.Rollback != nil && len(v.Rollback.Steps) > 0 }

// hasLiveOwner reports whether a live process has the cluster's lock.
func (v View) hasLiveOwner() bool { return v.Status.Lock.Alive(v.AsOf) }

// hasStaleLock reports whether a process has died with a lock that has not expired yet.
func (v View) hasStaleLock() bool { return v.Status.Lock.Held(v.AsOf) && !v.hasLiveOwner() }

// approvalPrompt returns the prompt of a run that waits for nothing but an approval, and can go on after it.
func (v View) approvalPrompt() (runstate.ApprovalPrompt, bool) {
	if v.State != journal.StateAwaitingApproval || v.Unsafe != nil {
		return runstate.ApprovalPrompt{}, false
	}

	return v.Record.ApprovalPrompt()
}
