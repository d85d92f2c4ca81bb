package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// State computes the state of a run from its journal, its control object and the cluster's lock. No view has a computation of
// its own. Read the lock before the record: once the lock is free, the journal has how its owner ended.
func (r Record) State(l lock.State, now time.Time) (report.RunState, error) {
	status, err := r.Status(l)
	if err != nil {
		return report.RunState{}, err
	}
	o := stateInput{Status: status, entries: r.Entries}
	// A process that has journaled its end is only about to release the lock.
	o.alive = l.Alive(now) && (status.Ended == "" || !o.wroteLast())
	s := report.RunState{Step: describeNext(status), Progress: describeProgress(status, len(r.Plan.Steps)), AsOf: now}
	s.State, s.Since, s.Reason = o.state()
	s.Reason, _, _ = strings.Cut(s.Reason, "\n") // evidence follows
	return s, nil
}

// Report returns the report of a run, with its state.
func (r Record) Report(l lock.State, now time.Time) (report.Migration, error) {
	m, err := report.Migrate(r.Plan, r.Entries)
	if err == nil {
		m.RunState, err = r.State(l, now)
	}
	return m, err
}

// stateInput is what the state of a run follows from.
type stateInput struct {
	Status
	entries []journal.Entry
	alive   bool // a process is running it
}

var finalStates = map[string]report.State{EndedDone: report.StateDone, EndedReturned: report.StateRolledBack, EndedAborted: report.StateAborted}

func (o stateInput) state() (state report.State, since time.Time, reason string) {
	switch {
	case o.Leg.Number == 0:
		return report.StateNotStarted, time.Time{}, ""
	case o.Over != "":
		return finalStates[o.Over], o.last().Time, ""
	case o.alive:
		return o.withProcess()
	}
	return o.withoutProcess()
}

// withProcess applies the operator's requests in the order in which [driver.awaitControl] does.
func (o stateInput) withProcess() (report.State, time.Time, string) {
	last, pause, abort := o.last(), o.Control.Paused, o.Control.Abort
	switch {
	case abort != nil && o.Leg.Direction != report.Abort:
		return report.StateAborting, abort.At, "abort requested " + abort.String()
	case pause != nil && (o.Holding() || last.Kind == journal.Note && last.Result == EndedPaused):
		return report.StatePaused, pause.At, "pause requested " + pause.String()
	case pause != nil:
		return report.StatePausing, pause.At, "pause requested " + pause.String()
	case o.Holding():
		return report.StateAwaitingApproval, o.stepReached(), ""
	}
	if since, what, ok := o.manualAction(); ok {
		return report.StateAwaitingManual, since, what
	}
	since := o.lastOf(func(e journal.Entry) bool {
		return e.Kind == journal.Begun || e.Kind == journal.Note && e.Result == "on"
	}).Time
	if !o.wroteLast() { // the process has not written to the journal yet
		since = o.Lock.Since
	}
	switch _, unfinished := o.Next(); {
	case unfinished && o.Leg.Direction == report.Back:
		return report.StateRollingBack, since, ""
	case o.Leg.Direction == report.Abort:
		return report.StateAborting, since, ""
	}
	return report.StateRunning, since, ""
}

func (o stateInput) withoutProcess() (report.State, time.Time, string) {
	_, unfinished := o.Next()
	switch ended, pause := o.last().Time, o.Control.Paused; {
	case o.Ended == EndedStopped:
		return report.StateStopped, ended, o.Why
	case pause != nil:
		return report.StatePaused, pause.At, "pause requested " + pause.String()
	case !unfinished:
		return report.StatePartlyRolledBack, ended, ""
	case o.Holding():
		return report.StateAwaitingApproval, o.stepReached(), ""
	case o.Ended == EndedHolding && o.Begun:
		return report.StateAwaitingManual, ended, o.Why
	case o.Ended == EndedInterrupted:
		return report.StateInterrupted, ended, ""
	case o.Ended == "":
		return report.StateNotRunning, ended, "the process was killed or lost the lock"
	default: // it has been approved or resumed since
		return report.StateNotRunning, ended, "the process has exited, and the run can be resumed"
	}
}

// stepReached returns when the next step became the next one. Restarting the process does not change that.
func (o stateInput) stepReached() time.Time {
	if o.Leg.Done > 0 {
		return o.lastOf(func(e journal.Entry) bool { return e.Kind == journal.Outcome && e.Action == "" }).Time
	}
	for _, e := range o.entries {
		var b report.Begun
		if e.Kind == journal.Begun && detail(e, &b) == nil && b.Leg == o.Leg.Number {
			return e.Time
		}
	}
	return time.Time{}
}

// manualAction returns the action that the process waits for the operator to do: the last thing that it journaled, apart from
// pauses, is a check of that action that did not pass.
func (o stateInput) manualAction() (since time.Time, what string, ok bool) {
	check := o.lastOf(func(e journal.Entry) bool { return e.Kind != journal.Note })
	if check.Kind != journal.Gate || check.Result == string(report.Pass) || check.Action == "" || !o.wroteLast() {
		return since, "", false
	}
	var action report.Intent
	err := detail(o.lastOf(func(e journal.Entry) bool { return e.Kind == journal.Intent && e.Action == check.Action }), &action)
	return check.Time, action.What, err == nil && action.Manual
}

// wroteLast reports whether the owner of the lock wrote the last entry.
func (o stateInput) wroteLast() bool {
	return o.last().Token == o.Lock.Token && o.last().By == o.Lock.Owner
}

func (o stateInput) last() journal.Entry { return o.lastOf(func(journal.Entry) bool { return true }) }

// lastOf returns the last entry that matches; the zero Entry if there is none.
func (o stateInput) lastOf(matches func(journal.Entry) bool) journal.Entry {
	for _, e := range slices.Backward(o.entries) {
		if matches(e) {
			return e
		}
	}
	return journal.Entry{}
}

// stepNouns tell the steps of a rollback or an abort, which are numbered from 1 again, from those of the plan.
var stepNouns = map[report.Direction]string{report.Back: "rollback step", report.Abort: "cleanup step"}

func describeNext(s Status) string {
	next, ok := s.Next()
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s %d (%s), %s", cmp.Or(stepNouns[s.Leg.Direction], "step"), next.Number, next.ID, next.Title)
}

func describeProgress(s Status, planned int) string {
	_, unfinished := s.Next()
	switch noun := stepNouns[s.Leg.Direction]; {
	case noun == "":
		return fmt.Sprintf("%d of %s done", s.Leg.After+s.Leg.Done, humanize.Count(planned, "step"))
	case unfinished:
		return fmt.Sprintf("%d of %s done", s.Leg.Done, humanize.Count(len(s.Leg.Steps), noun))
	case s.Over == EndedAborted:
		return fmt.Sprintf("%d of %s started, and not undone", s.Reached, humanize.Count(planned, "step"))
	}
	return fmt.Sprintf("%d of %s still applied", s.Reached, humanize.Count(planned, "step"))
}
