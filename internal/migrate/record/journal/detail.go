package journal

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// This file defines the details of a journal's entries. Package reconcile writes them; a migration's report is made
// from them. They contain no secrets.

// Direction is the direction of a pass of a migration.
type Direction string

// The directions.
const (
	Forward Direction = "forward" // along the plan
	Back    Direction = "back"    // rollback to the state after an earlier step
	Abort   Direction = "abort"   // no further: only temporary changes are removed
)

// Label returns the direction in words.
func (d Direction) Label() string {
	switch d {
	case Forward:
		return "migration"
	case Back:
		return "rollback"
	}
	return string(d)
}

// Verdict is the result of a gate or of a whole rehearsal.
type Verdict string

// Only Pass lets a run continue: Unknown is not a pass.
const (
	Pass    Verdict = "pass"
	Fail    Verdict = "fail"
	Unknown Verdict = "unknown"
)

// GateResult is one condition with its result.
type GateResult struct {
	Name    string        `json:"name"`
	Verdict Verdict       `json:"verdict"`
	Reason  string        `json:"reason,omitempty"`
	Took    time.Duration `json:"tookNs"`
}

// BegunDetail is the detail of an entry that begins or resumes a run.
type BegunDetail struct {
	Plan          string `json:"plan"` // the plan's full ID
	MusterVersion string `json:"program"`
	// Pass counts from 1 and grows with each change of direction; a run that resumes after a stop continues its pass.
	// Later entries name their step by [StepKey] among the steps of the pass.
	Pass      int       `json:"leg"`
	Direction Direction `json:"direction"`
	// After is the step of the plan after which a forward pass begins, or a rollback ends; 0 is where the plan began.
	After int `json:"after"`
	// Steps are the steps of a rollback or an abort. A forward pass has the plan's steps.
	Steps []plan.Planned `json:"steps,omitempty"`
	// Unmeasured are the probe sources that do not measure, and why.
	Unmeasured []Unmeasured `json:"unmeasured,omitempty"`
	// Facts are the state of the cluster at the beginning of the pass.
	Facts []plan.Fact `json:"facts,omitempty"`
	// Nodes are the machines that were alive; nil if the executor cannot list them.
	Nodes []Machine `json:"nodes,omitempty"`
	// Failing is what failed cluster validation before the first pass.
	Failing []Failure `json:"failing,omitempty"`
	// Identity is the cluster that this start was verified against; zero for a lab. A journal may lack it.
	Identity Identity `json:"identity,omitzero"`
	// Flags are those of the command line that a resume uses again.
	Flags []Flag `json:"flags,omitempty"`
	// RecordsStates means that the process journals the states that make a stop urgent. Without it, they are inferred.
	RecordsStates bool `json:"recordsStates,omitempty"`
}

// Identity distinguishes a cluster from another of the same name.
type Identity struct {
	// API is a digest of the URL, server name and CA by which its API server was reached.
	API string `json:"api,omitempty"`
	// Account and LaunchTemplates are IDs on AWS.
	Account         string   `json:"account,omitempty"`
	LaunchTemplates []string `json:"launchTemplates,omitempty"`
}

// Flag is a flag of the command line. It has no values if they may hold a secret. Anybody who can write to the state store may have
// chosen them.
type Flag struct {
	Name   string   `json:"name"`
	Values []string `json:"values,omitempty"`
	// Local is the key under which the values are kept on the machine that the run was started on.
	Local string `json:"local,omitempty"`
}

// Failure is one reason why a cluster does not pass validation.
type Failure struct {
	Subject string `json:"subject"` // such as "node i-0123"
	Reason  string `json:"reason"`  // such as "is not Ready"
}

func (f Failure) String() string { return f.Subject + " " + f.Reason }

// Machine is a live machine of a group.
type Machine struct {
	Group string `json:"group"`
	Name  string `json:"name"`
}

// StepKey identifies a step of a pass in a journal's entries. The number is needed because a plan may have the same
// kind of step twice.
func StepKey(s plan.Planned) string { return fmt.Sprintf("%d %s", s.Number, s.ID) }

// Unmeasured is a probe source that could not measure, and why.
type Unmeasured struct {
	ProbeSource string `json:"vantage"`
	Why         string `json:"why"`
}

// IntentDetail is the detail of an intent.
type IntentDetail struct {
	What     string `json:"what"`
	Group    string `json:"group,omitempty"`
	Node     string `json:"node,omitempty"`
	Canary   bool   `json:"canary,omitempty"`
	Replaces int    `json:"replaces,omitempty"`
	// Expected is how many replacements a roll has ahead of it. A journal may lack it.
	Expected int `json:"expected,omitempty"`
	// Manual says that the operator does it, and the run only checks. A journal may lack it.
	Manual bool `json:"manual,omitempty"`
}

// OutcomeDetail is the detail of an outcome: of an action, or, in an entry without action, of a whole step.
type OutcomeDetail struct {
	Error string `json:"error,omitempty"`
	// Messages are the action's messages, one line each.
	Messages []string `json:"said,omitempty"`
	// Evidence is what was collected after a failure, such as a machine's console.
	Evidence string `json:"evidence,omitempty"`
	// Cleanup is set if the nodes of a failed or interrupted rolling replacement were returned to service.
	Cleanup *Cleanup `json:"cleanup,omitempty"`
	// Availability is what was measured since the previous outcome.
	Availability []probe.Availability `json:"availability,omitempty"`
	// Facts are the state of the cluster after a step; nil in the outcome of an action.
	Facts []plan.Fact `json:"facts,omitempty"`
	// Terminated and Launched are the machines that disappeared and appeared since the previous step, whatever the
	// cause; set for a step only.
	Terminated []Machine `json:"gone,omitempty"`
	Launched   []Machine `json:"born,omitempty"`
	// Running are the machines after the cleanup of a rolling replacement; nil if they were not observed then.
	Running []Machine `json:"running,omitempty"`
	// Working are the IDs of the control-plane instances that were available; set for a replacement only.
	Working []string `json:"working,omitempty"`
}

// Cleanup says how the cleanup of a rolling replacement has left the nodes.
type Cleanup struct {
	// Detached are the IDs of the old instances that keep running outside their groups.
	Detached []string `json:"detached,omitempty"`
}

// GateDetail is the detail of a gate's result.
type GateDetail struct {
	Name   string        `json:"name"`
	Reason string        `json:"reason,omitempty"`
	Took   time.Duration `json:"tookNs"`
}

// NoteDetail is the detail of an operator's command: an approval, a pause.
type NoteDetail struct {
	What string `json:"what"`
	// Instance is set in the note that announces its termination, which is not an operator's command.
	Instance string `json:"instance,omitempty"`
}

// EndedDetail is the detail of an entry that ends a run. The entry's result is done, returned (by a rollback), stopped,
// holding, paused, aborted or interrupted.
type EndedDetail struct {
	Why string `json:"why,omitempty"`
	// Cause is the kind of Why in a run that has stopped. A journal may lack it.
	Cause string `json:"cause,omitempty"`
	// Workloads are those whose pods have not come back, if that is the cause.
	Workloads []Workload `json:"workloads,omitempty"`
	// Availability is what was measured since the last outcome.
	Availability []probe.Availability `json:"availability,omitempty"`
}

// Decode reads the entry's detail. An entry without one leaves into as it is.
func (e Entry) Decode(into any) error {
	if len(e.Detail) == 0 {
		return nil
	}
	if err := json.Unmarshal(e.Detail, into); err != nil {
		return fmt.Errorf("detail of entry %d: %w", e.Seq, err)
	}
	return nil
}
