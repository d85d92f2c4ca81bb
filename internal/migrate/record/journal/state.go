package journal

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// State is the state of a run. Package reconcile computes it; every view of a run shows it.
type State string

// The states.
const (
	StateNotStarted       State = "not-started"
	StateRunning          State = "running"
	StateAwaitingApproval State = "waiting-for-approval"
	StateAwaitingManual   State = "waiting-for-manual-step"
	StatePausing          State = "pausing" // the action in progress has not ended yet
	StatePaused           State = "paused"
	StateStopped          State = "stopped" // by a check or an error
	StateInterrupted      State = "interrupted"
	StateNotRunning       State = "not-running" // unfinished, without a process, and for none of the reasons above
	StateRollingBack      State = "rolling-back"
	StatePartlyRolledBack State = "partly-rolled-back" // to a step of the plan; it can be resumed, or rolled back further
	StateAborting         State = "aborting"
	StateDone             State = "done"
	StateRolledBack       State = "rolled-back"
	StateAborted          State = "aborted"
)

// States returns every state that a migration run can be in, such as running, paused or rolled back.
func States() []State {
	return []State{
		StateNotStarted, StateRunning, StateAwaitingApproval, StateAwaitingManual, StatePausing, StatePaused, StateStopped,
		StateInterrupted, StateNotRunning, StateRollingBack, StatePartlyRolledBack, StateAborting, StateDone, StateRolledBack, StateAborted,
	}
}

// String returns the state in words: "waiting for approval".
func (s State) String() string {
	if s == StateAwaitingManual {
		return "waiting for a manual step"
	}
	return cmp.Or(strings.ReplaceAll(string(s), "-", " "), "unknown")
}

// Active reports whether a process is changing the cluster, and needs nothing from the operator.
func (s State) Active() bool {
	return s == StateRunning || s == StatePausing || s == StateRollingBack || s == StateAborting
}

// Final reports whether the run has ended.
func (s State) Final() bool { return s == StateDone || s == StateRolledBack || s == StateAborted }

// RunState is the state of a run at one time, with the details that every view shows.
type RunState struct {
	State State     `json:"state,omitempty"`
	Since time.Time `json:"stateSince,omitzero"`
	// Reason is one line, such as the check that failed or who paused the run; empty if the state needs none.
	Reason string `json:"stateReason,omitempty"`
	// Outage is set while the API is down, as far as the run knows.
	Outage *Outage `json:"outage,omitempty"`

	// Step names the step in progress, or else the next one: "step 7 (canary), launch a canary". Empty after the last.
	Step string `json:"-"`
	// Progress is "11 of 15 steps done".
	Progress string `json:"-"`
	// AsOf is when the state was computed.
	AsOf time.Time `json:"-"`
	// NoAges leaves the age out of times, for a page that is read later.
	NoAges bool `json:"-"`
}

// Summary returns the line that views begin with: "Waiting for approval since 02:22 UTC (13 min). 11 of 15 steps done."
func (r RunState) Summary() string {
	state := strings.TrimSpace(capitalize(r.State.String()) + " " + r.When())
	if r.Progress == "" {
		return state + "."
	}
	return state + ". " + r.Progress + "."
}

// When returns "since 02:22 UTC (13 min)" for a state that lasts, and "at 02:22 UTC (13 min ago)" for an event.
func (r RunState) When() string {
	switch {
	case r.Since.IsZero():
		return ""
	case r.State.Final(), r.State == StateStopped, r.State == StateInterrupted, r.State == StatePartlyRolledBack:
		return "at " + r.Ago(r.Since)
	}
	if r.NoAges {
		return "since " + r.formatClock(r.Since)
	}
	return fmt.Sprintf("since %s (%s)", r.formatClock(r.Since), r.formatAge(r.Since))
}

// Ago returns a time and its age: "02:22 UTC (13 min ago)". For a run that has ended it returns date and time, so that its
// report is the same whenever it is made.
func (r RunState) Ago(t time.Time) string {
	if r.State.Final() || r.AsOf.IsZero() {
		return t.UTC().Format(dateAndClock)
	}
	if r.NoAges {
		return r.formatClock(t)
	}
	return fmt.Sprintf("%s (%s ago)", r.formatClock(t), r.formatAge(t))
}

// Detail returns the step and the reason in one line.
func (r RunState) Detail() string {
	if r.Step == "" || r.Reason == "" {
		return r.Step + r.Reason
	}
	return r.Step + ": " + r.Reason
}

func capitalize(ascii string) string { return strings.ToUpper(ascii[:1]) + ascii[1:] }

const dateAndClock = "2006-01-02 15:04 UTC"

// formatClock leaves out the date of today.
func (r RunState) formatClock(t time.Time) string {
	if t.UTC().Format(time.DateOnly) == r.AsOf.UTC().Format(time.DateOnly) {
		return t.UTC().Format("15:04 UTC")
	}
	return t.UTC().Format(dateAndClock)
}

// formatAge is never negative, although t may come from the clock of another machine.
func (r RunState) formatAge(t time.Time) string {
	if age := r.AsOf.Sub(t); age >= time.Minute {
		return humanize.Duration(age.Truncate(time.Minute))
	}
	return "less than 1 min"
}
