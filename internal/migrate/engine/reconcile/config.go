package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/shell"
)

// Config configures a run.
type Config struct {
	// Plan is the plan to run. Required.
	Plan plan.File
	// Store is the cluster's state store; journal, lock and control are kept in it
	// too. Required.
	Store store.Store
	// Executor runs the steps. Required.
	Executor Executor
	// Owner identifies the holder of the lock: user, host and process. Required.
	Owner string
	// Continues is the [Result.Lock] of the run that this one continues without asking the operator again. If anybody has had the lock
	// since, the run ends at once with [lock.ErrTaken]. Default none.
	Continues lock.State
	// BinaryVersion is Muster's version, for the journal.
	BinaryVersion string
	// Shell is how suggested commands reach the cluster. Default: by its name alone.
	Shell shell.Target
	// FindKops is [runstate.Commands.FindKops] for those commands.
	FindKops func(version string) string
	// Identity and Flags are recorded in the journal for the next start; see [runstate.Record.Starts].
	Identity journal.Identity
	Flags    []journal.Flag

	// Direction is forward, rollback or abort. Default forward.
	Direction journal.Direction
	// To is the step that a rollback returns to; 0 is the state before the plan.
	To int

	// Admit is called once the run has the lock, and writes nothing. An error ends the run. Default none.
	Admit func(context.Context) error
	// Commit makes the run's first writes, once nothing else can refuse it. edited says what it has changed in the spec, and is empty
	// for nothing. No interrupt ends its context, so it needs a deadline of its own. Default none.
	Commit func(context.Context) (edited string, _ error)
	// Begin is called once the journal has the start of the pass, and before any step. An error stops the run. Default none.
	Begin func(context.Context) error

	// APIDown means that the API did not answer when the command started.
	APIDown bool
	// Advise returns what the operator should know before a step that replaces the control plane, beside the executor's advice. Default none.
	Advise func(plan.Planned) []string

	// Census compares the cluster's workloads with what they were before the run, at each approval and at the end. Default none.
	Census Census

	// Wait makes the run block for an approval or a pause. Without it the run ends there
	// and the next one continues.
	Wait bool
	// EndForApproval makes the run end at a missing approval even with Wait, for a caller that asks for it.
	EndForApproval bool
	// Until is the end of this process's window. A migration begins nothing that it cannot finish by then, and ends as paused, also with
	// Wait. A rollback and an abort ignore it. Default none.
	Until time.Time
	// Poll is how often [runstate.Control] is read while waiting. Default 5 s.
	Poll time.Duration

	// Gates are the operator's own, checked before each step and after each action.
	Gates []Gate
	// StepGates returns additional gates that must pass before a step of the plan begins. They do not apply to a
	// rollback or an abort. Default none.
	StepGates func(plan.Planned) []Gate

	// ProbeSources probe the API throughout the run. Without any, availability is neither measured nor checked.
	ProbeSources []probe.ProbeSource
	// MaxOutage is how long a probe source may reach the API on no path, unless the plan announces that. Default
	// [probe.DefaultMaxOutage].
	MaxOutage time.Duration
	// Unmeasured are the probe sources that could not be set up, for the journal.
	Unmeasured []journal.Unmeasured

	// Progress receives events as they happen. Default none.
	Progress Progress
}

// Progress receives the events of a run. Its methods are called from several
// goroutines and must return quickly.
type Progress interface {
	// Started is called when a pass has been chosen, before anything is done.
	Started(runstate.Pass)
	// Observed is called with every observation of the cluster.
	Observed(Snapshot)
	// Step is called when a step begins or is resumed.
	Step(s plan.Planned)
	// Acting is called when an action begins, Output with each line that it logs.
	Acting(a Action)
	Output(line string)
	// Gate is called with every gate's result; node is empty for the whole cluster.
	Gate(node string, g journal.GateResult)
	// Outcome is called when an action ends; failure is empty if it succeeded.
	Outcome(a Action, failure string)
	// Waiting is called when the run starts to wait for the operator. what is the reason, in one line; how explains how
	// to continue, and may have several lines.
	Waiting(what, how string)
	// Note is called with any other line worth showing.
	Note(text string)
	// Measured is called every second with the totals so far.
	Measured([]probe.Availability)
}

// A Timekeeper is a [Progress] that also shows how long things take. Its methods are called like those of Progress.
type Timekeeper interface {
	// Awaiting is called when a wait that needs no operator begins, changes or ends.
	Awaiting(roll.Wait)
	// Estimated is called often with the time that is left, and with the current step, whose title names the limit in effect.
	Estimated(current plan.Planned, left runstate.TimeLeft)
}

// Result is how a run ended, unless it ended with an error.
type Result struct {
	// Ended is one of the Ended constants.
	Ended string `json:"ended"`
	// Step describes the step that the run is at; empty after the last.
	Step string `json:"step,omitempty"`
	// StepNumber and StepID identify that step.
	StepNumber int         `json:"stepNumber,omitempty"`
	StepID     plan.StepID `json:"stepId,omitempty"`
	// Reached is the last step of the plan that was begun and not undone; 0 if none.
	Reached int `json:"reached,omitempty"`
	// Why says what stopped the run, or what it waits for.
	Why string `json:"why,omitempty"`
	// Confirm is the flag to resume with once the operator has done what Why describes; usually empty. See
	// [Action.Confirm].
	Confirm string `json:"confirm,omitempty"`
	// Changed lists facts that differ from what was expected, one line each.
	Changed []string `json:"changed,omitempty"`
	// State describes the state in which a stopped run leaves the cluster, one fact per line.
	State []string `json:"clusterState,omitempty"`
	// Stop is set if the run is unfinished and does not wait for approval, also with an error.
	Stop runstate.Stop `json:"stop,omitzero"`
	// CanRollBack reports whether a migration that is unfinished can be rolled back.
	CanRollBack bool `json:"canRollBack,omitempty"`
	// ExtraInstances is how many old workers still run beside their successors.
	ExtraInstances int `json:"extraInstances,omitempty"`
	// Outage is set if the API was down when the run ended.
	Outage *journal.Outage `json:"outage,omitempty"`
	// Workloads is set at the end of a migration or a rollback.
	Workloads runstate.Workloads `json:"workloads,omitzero"`
	// Account is set at the end of a migration, a rollback or an abort.
	Account runstate.Account `json:"account,omitzero"`
	// Lock is the lock as the run has acquired it, also with an error; zero if it has not.
	Lock lock.State `json:"-"`
	// KeptLock means that the lock could not be released. It expires by itself.
	KeptLock bool `json:"-"`
	// Prompt is set if the run waits for approval.
	Prompt *runstate.ApprovalPrompt `json:"approvalPrompt,omitempty"`
}

// RefusedError reports that a run would be unsafe, or that there is nothing to
// continue. Nothing was done.
type RefusedError struct {
	Why     string
	Changed []string // facts that differ from what was expected, one line each
	Next    string   // what to do about it
}

func (e *RefusedError) Error() string {
	if e.Next == "" {
		return e.Why
	}
	return e.Why + "; " + e.Next
}

// UnfinishedError is an error that came after the last refusal of a run, when something may have been changed.
type UnfinishedError struct{ Err error }

func (e *UnfinishedError) Error() string { return e.Err.Error() }

func (e *UnfinishedError) Unwrap() error { return e.Err }

// MissingError reports what the executor needs to complete a pass and does not have. Nothing was done.
type MissingError struct{ What []string }

func (e *MissingError) Error() string { return strings.Join(e.What, "; ") }

const defaultPoll = 5 * time.Second

// validate fills in defaults and returns all errors joined.
func (c *Config) validate() error {
	var errs []error
	need := func(missing bool, what string) {
		if missing {
			errs = append(errs, fmt.Errorf("reconcile: no %s", what))
		}
	}

	need(c.Plan.ID == "", "plan")
	need(c.Store == nil, "state store")
	need(c.Executor == nil, "executor")
	need(c.Owner == "", "owner")
	c.Direction = cmp.Or(c.Direction, journal.Forward)

	if c.Plan.ID != "" {
		if err := c.Plan.Usable("plan " + runstate.RunID(c.Plan)); err != nil {
			errs = append(errs, err)
		}
	}

	if c.Plan.Refused != nil {
		errs = append(errs, &RefusedError{Why: "the file has no steps, because the planner refused: " + c.Plan.Refused.Why})
	}

	isStep := c.To >= 0 && c.To <= len(c.Plan.Steps)
	if c.Direction == journal.Back && !isStep {
		errs = append(errs, fmt.Errorf("reconcile: no step %d; the plan has steps 1 to %d, and 0 is the state before step 1", c.To, len(c.Plan.Steps)))
	}

	c.Shell.Name = c.Plan.Problem.Cluster
	c.MaxOutage = cmp.Or(c.MaxOutage, probe.DefaultMaxOutage)

	if c.Poll <= 0 {
		c.Poll = defaultPoll
	}
	if c.Progress == nil {
		c.Progress = noProgress{}
	}

	return errors.Join(errs...)
}

// noProgress discards events.
type noProgress struct{}

func (noProgress) Started(runstate.Pass)           {}
func (noProgress) Observed(Snapshot)               {}
func (noProgress) Step(plan.Planned)               {}
func (noProgress) Acting(Action)                   {}
func (noProgress) Output(string)                   {}
func (noProgress) Gate(string, journal.GateResult) {}
func (noProgress) Outcome(Action, string)          {}
func (noProgress) Waiting(string, string)          {}
func (noProgress) Note(string)                     {}
func (noProgress) Measured([]probe.Availability)   {}

// sleep waits for d; false means that ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
