package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
)

// State computes the state of a run from its journal, its control object and the cluster's lock. Every view uses it.
// Read the lock before the record: once the lock is free, the journal shows how its owner ended.
func (r Record) State(l lock.State, now time.Time) (journal.RunState, error) {
	status, err := r.Status(l)
	if err != nil {
		return journal.RunState{}, err
	}
	o := stateInput{Status: status, entries: r.Entries}
	// A process that has journaled its end is only about to release the lock.
	o.alive = l.Alive(now) && (status.Ended == "" || !o.ownerWroteLastEntry())
	s := journal.RunState{Step: describeNextStep(status), Progress: describeProgress(status, len(r.Plan.Steps)), AsOf: now}
	s.State, s.Since, s.Reason = o.deriveRunState()
	if !s.State.Final() {
		s.Outage = status.outage
	}
	s.Reason, _, _ = strings.Cut(s.Reason, "\n") // evidence follows
	return s, nil
}

// stateInput is what the state of a run follows from.
type stateInput struct {
	Status
	entries []journal.Entry
	alive   bool // a process is running it
}

var finalStates = map[string]journal.State{EndedDone: journal.StateDone, EndedRolledBack: journal.StateRolledBack, EndedAborted: journal.StateAborted}

func (o stateInput) deriveRunState() (state journal.State, since time.Time, reason string) {
	switch {
	case o.Pass.Number == 0:
		return journal.StateNotStarted, time.Time{}, ""
	case o.Over != "":
		return finalStates[o.Over], o.lastEntry().Time, ""
	case o.alive:
		return o.stateWithProcess()
	}
	return o.stateWithoutProcess()
}

// stateWithProcess returns the state of a run whose process is alive. It applies the operator's requests in the same
// order as the engine.
func (o stateInput) stateWithProcess() (journal.State, time.Time, string) {
	last, pause, abort := o.lastEntry(), o.Control.Paused, o.Control.Abort
	switch {
	case abort != nil && o.Pass.Direction != journal.Abort:
		return journal.StateAborting, abort.At, "abort requested " + abort.String()
	case pause != nil && (o.IsAwaitingApproval() || last.Kind == journal.Note && last.Result == EndedPaused):
		return journal.StatePaused, pause.At, "pause requested " + pause.String()
	case pause != nil:
		return journal.StatePausing, pause.At, "pause requested " + pause.String()
	case o.IsAwaitingApproval():
		return journal.StateAwaitingApproval, o.stepReachedAt(), ""
	}
	if since, what, ok := o.manualAction(); ok {
		return journal.StateAwaitingManual, since, what
	}
	since := o.lastEntryMatching(func(e journal.Entry) bool {
		return e.Kind == journal.Begun || e.Kind == journal.Note && e.Result == "on"
	}).Time
	if !o.ownerWroteLastEntry() { // the process has not written to the journal yet
		since = o.Lock.Since
	}
	switch _, unfinished := o.Next(); {
	case unfinished && o.Pass.Direction == journal.Back:
		return journal.StateRollingBack, since, ""
	case o.Pass.Direction == journal.Abort:
		return journal.StateAborting, since, ""
	}
	return journal.StateRunning, since, ""
}

// stateWithoutProcess returns the state of an unfinished run whose process has exited, since when, and why.
func (o stateInput) stateWithoutProcess() (journal.State, time.Time, string) {
	_, unfinished := o.Next()
	switch ended, pause := o.lastEntry().Time, o.Control.Paused; {
	case o.Ended == EndedStopped:
		return journal.StateStopped, ended, o.Why
	case pause != nil:
		return journal.StatePaused, pause.At, "pause requested " + pause.String()
	case !unfinished:
		return journal.StatePartlyRolledBack, ended, ""
	case o.IsAwaitingApproval():
		return journal.StateAwaitingApproval, o.stepReachedAt(), ""
	case endsAtWindow(o.lastEntry()):
		return journal.StatePaused, ended, o.Why
	case o.Ended == EndedWaiting && o.Begun:
		return journal.StateAwaitingManual, ended, o.Why
	case o.Ended == EndedInterrupted:
		return journal.StateInterrupted, ended, ""
	case o.Ended == "":
		return journal.StateNotRunning, ended, "the process was killed or lost the lock"
	default: // it has been approved or resumed since
		return journal.StateNotRunning, ended, "the process has exited, and the run can be resumed"
	}
}

// stepReachedAt returns when the next step became the next one. Restarting the process does not change that.
func (o stateInput) stepReachedAt() time.Time {
	if o.Pass.Done > 0 {
		return o.lastEntryMatching(func(e journal.Entry) bool { return e.Kind == journal.Outcome && e.Action == "" }).Time
	}
	for _, e := range o.entries {
		var b journal.BegunDetail
		if e.Kind == journal.Begun && e.Decode(&b) == nil && b.Pass == o.Pass.Number {
			return e.Time
		}
	}
	return time.Time{}
}

// manualAction returns the action that the process waits for the operator to do: the last thing that it journaled, apart from
// pauses, is a check of that action that did not pass.
func (o stateInput) manualAction() (since time.Time, what string, ok bool) {
	check := o.lastEntryMatching(func(e journal.Entry) bool { return e.Kind != journal.Note })
	if check.Kind != journal.Gate || check.Result == string(journal.Pass) || check.Action == "" || !o.ownerWroteLastEntry() {
		return since, "", false
	}
	var action journal.IntentDetail
	err := o.lastEntryMatching(func(e journal.Entry) bool { return e.Kind == journal.Intent && e.Action == check.Action }).Decode(&action)
	var missing journal.GateDetail
	if check.Decode(&missing) == nil && missing.Reason != "" {
		action.What += ": " + missing.Reason
	}
	return check.Time, action.What, err == nil && action.Manual
}

// ownerWroteLastEntry reports whether the owner of the lock wrote the last entry.
func (o stateInput) ownerWroteLastEntry() bool {
	return o.lastEntry().Token == o.Lock.Token && o.lastEntry().By == o.Lock.Owner
}

func (o stateInput) lastEntry() journal.Entry {
	return o.lastEntryMatching(func(journal.Entry) bool { return true })
}

func (o stateInput) lastEntryMatching(matches func(journal.Entry) bool) journal.Entry {
	for _, e := range slices.Backward(o.entries) {
		if matches(e) {
			return e
		}
	}
	return journal.Entry{}
}

// stepNouns tell the steps of a rollback or an abort, which are numbered from 1 again, from those of the plan.
var stepNouns = map[journal.Direction]string{journal.Back: "rollback step", journal.Abort: "cleanup step"}

func describeNextStep(s Status) string {
	next, ok := s.Next()
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s %d (%s), %s", cmp.Or(stepNouns[s.Pass.Direction], "step"), next.Number, next.ID, next.Title)
}

func describeProgress(s Status, totalPlanSteps int) string {
	_, unfinished := s.Next()
	switch noun := stepNouns[s.Pass.Direction]; {
	case noun == "":
		return fmt.Sprintf("%d of %s done", s.Pass.After+s.Pass.Done, humanize.Count(totalPlanSteps, "step"))
	case unfinished:
		return fmt.Sprintf("%d of %s done", s.Pass.Done, humanize.Count(len(s.Pass.Steps), noun))
	case s.Over == EndedAborted:
		return fmt.Sprintf("%d of %s started, and not undone", s.Reached, humanize.Count(totalPlanSteps, "step"))
	}
	return fmt.Sprintf("%d of %s still applied", s.Reached, humanize.Count(totalPlanSteps, "step"))
}
