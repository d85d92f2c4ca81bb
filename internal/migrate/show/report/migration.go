// Package report defines the evidence of migrations, and formats it as JSON, text and HTML: what was
// done, what was measured, which rules held. It does not measure anything, and does not decide whether a gate passes.
//
// The package is pure: what it renders depends only on its values. Evidence contains no secrets, but may contain
// consoles of machines, so output is escaped or stripped of control characters.
package report

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/status"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// MigrationFormat is the format of a migration's report.
const MigrationFormat = "muster.dev/report/v1"

// Migration is the evidence of how a plan was carried out: what was planned and done, when, by whom, and the result of
// every gate.
type Migration struct {
	Format  string `json:"format"`
	Cluster string `json:"cluster"`
	From    string `json:"from"`
	To      string `json:"to"`
	Via     string `json:"via"`
	Plan    string `json:"plan"` // the plan's ID
	Run     string `json:"run"`
	// Modes is what the plan does, in the words of its headline, such as "gossip -> None with kOps 1.37".
	Modes string `json:"modes"`
	// Verdict is pass if every step was done and all its gates passed; fail if the run was stopped, aborted or rolled
	// back; unknown while it is unfinished.
	Verdict journal.Verdict `json:"verdict"`
	// RunState is zero in the result of [FromJournal], since the journal alone does not decide it. [FromRecord] sets it.
	journal.RunState
	// Status is how the last process ended, or "under way". It is kept for readers of the JSON; views show the state.
	Status string `json:"status"`
	Why    string `json:"why,omitempty"`

	Began time.Time     `json:"began"`
	Ended time.Time     `json:"ended"` // time of the last entry
	Took  time.Duration `json:"tookNs"`

	Runs         []Run                `json:"runs"`
	Steps        []MigrationStep      `json:"steps"`
	Replacements Replaced             `json:"replacements"`
	Availability []probe.Availability `json:"availability"`
	// Workloads has the latest comparison with the workloads before the run, and those that the run has gone on without.
	Workloads runstate.Workloads `json:"workloads,omitzero"`
	Account   Account            `json:"account,omitzero"`
	// Losses are all that was given up, oldest first.
	Losses []Loss `json:"losses,omitempty"`
	// Downtime is the API downtime that the plan announced, as measured.
	Downtime []Downtime `json:"downtime,omitempty"`
	// Unmeasured are the probe sources that did not measure.
	Unmeasured       []journal.Unmeasured `json:"unmeasured,omitempty"`
	Permissions      []Permission         `json:"permissions"`
	TemporaryChanges []TemporaryChange    `json:"bridges"`
	Rollback         []Rollback           `json:"rollback"` // for each step of the plan that is done
	// RollbackNow is what a rollback would do after the last entry; nil if none applies.
	RollbackNow *runstate.Rollback `json:"rollbackNow,omitempty"`
	Commands    []Command          `json:"said"`
	// Requests are in the order in which they were made. [FromJournal] has only those that reached the run.
	Requests []Request  `json:"requests,omitempty"`
	Journal  JournalRef `json:"journal"`

	// View has the urgency, the advice and the commands of an unfinished run. Only [FromRecord] sets it.
	View *status.View `json:"-"`
}

// The statuses of a step.
const (
	StepDone       = "done"
	StepStopped    = "stopped"
	StepUnderWay   = "under way"
	StepNotBegun   = "not begun"
	StepRolledBack = "taken back"
)

// Run is the part of a migration that one process carried out, until it ended or was killed.
type Run struct {
	Direction     journal.Direction `json:"direction"`
	By            string            `json:"by"`
	Token         uint64            `json:"token"`
	MusterVersion string            `json:"program,omitempty"`
	Began         time.Time         `json:"began"`
	Ended         time.Time         `json:"ended"`
	// Result is how it ended; empty if it was killed or is still running.
	Result string `json:"result,omitempty"`
	Why    string `json:"why,omitempty"`
}

// MigrationStep is a step as carried out: one of the plan, or of a rollback or an abort. Those come after the plan's.
type MigrationStep struct {
	Direction     journal.Direction `json:"direction"`
	Number        int               `json:"number"` // among those of its direction
	ID            plan.StepID       `json:"id"`
	Title         string            `json:"title"`
	Why           string            `json:"why,omitempty"`
	Status        string            `json:"status"`
	NeedsApproval bool              `json:"hold,omitempty"`
	Irreversible  bool              `json:"irreversible,omitempty"`
	By            []string          `json:"by,omitempty"`
	Began         time.Time         `json:"began,omitzero"`
	Ended         time.Time         `json:"ended,omitzero"`
	Took          time.Duration     `json:"tookNs"`
	// Preconditions are the results of the gates before it.
	Preconditions []GateResult      `json:"needs,omitempty"`
	Actions       []MigrationAction `json:"actions"`
}

// MigrationAction is an action as carried out, all attempts together.
type MigrationAction struct {
	ID       string        `json:"id"`
	What     string        `json:"what"`
	Group    string        `json:"group,omitempty"`
	Node     string        `json:"node,omitempty"`
	Canary   bool          `json:"canary,omitempty"`
	Replaces int           `json:"replaces,omitempty"`
	Attempts int           `json:"attempts"`
	Result   string        `json:"result,omitempty"` // of the last attempt; empty if unknown
	Error    string        `json:"error,omitempty"`
	Evidence string        `json:"evidence,omitempty"`
	Messages []string      `json:"said,omitempty"`
	Began    time.Time     `json:"began"`
	Ended    time.Time     `json:"ended,omitzero"`
	Took     time.Duration `json:"tookNs"`
	Gates    []GateResult  `json:"gates"`
}

// GateResult is the result of a gate at a time.
type GateResult struct {
	journal.GateResult
	At time.Time `json:"at"`
}

// Replaced counts the nodes that were replaced, as a plan counts them.
type Replaced struct {
	plan.Replacements
	Nodes []Node `json:"nodes"`
}

// Node is a replaced node.
type Node struct {
	Group  string    `json:"group"`
	Name   string    `json:"name"`
	Canary bool      `json:"canary,omitempty"`
	Step   string    `json:"step"`
	At     time.Time `json:"at"`
}

// Permission is what a role is allowed to do before the first step and after the last one that is done.
type Permission struct {
	Role   string `json:"role"`
	Before string `json:"before"` // digest of its policies
	After  string `json:"after"`
	// AllowedBefore and AllowedAfter are its actions and bindings as text, one a line; nil if not recorded.
	AllowedBefore []string `json:"allowedBefore,omitempty"`
	AllowedAfter  []string `json:"allowedAfter,omitempty"`
	// Dropped are the lines that were removed, Gained those that were added.
	Dropped []string `json:"dropped,omitempty"`
	Gained  []string `json:"gained,omitempty"`
}

// Changed reports whether the role's permissions changed.
func (p Permission) Changed() bool { return p.Before != p.After }

// TemporaryChange is a change that is in place only while the plan runs, such as a temporary gossip record or IAM
// policy.
type TemporaryChange struct {
	ID        plan.StepID `json:"id"`
	Title     string      `json:"title"`
	Step      string      `json:"step"` // the step that put it in place
	By        string      `json:"by"`
	MadeAt    time.Time   `json:"up"`            // when that step began
	RemovedAt time.Time   `json:"down,omitzero"` // when it was removed for certain; zero if it may still be in place
	// RemovedInStep is the step that removed it.
	RemovedInStep string `json:"takenDownIn,omitempty"`
}

// Rollback is the rollback from the state after a step to where the plan began.
type Rollback struct {
	plan.PlannedRollback
	Titles []string  `json:"titles"` // of its steps
	At     time.Time `json:"at"`     // when that step ended
}

// Command is an operator's command to a run, such as an approval.
type Command struct {
	At   time.Time `json:"at"`
	By   string    `json:"by"`
	What string    `json:"what"`
	// Direction and Step identify the step; Step is empty for the run as a whole.
	Direction journal.Direction `json:"direction,omitempty"`
	Step      string            `json:"step,omitempty"`
}

// JournalRef identifies the journal that a report was made from.
type JournalRef struct {
	Entries int    `json:"entries"`
	Head    string `json:"head"` // SHA-256 of the last entry as stored
}

// ReplacedInLastPass counts the nodes replaced in the last pass of a direction, by group. A rollback or an abort begins
// with its step 1.
func (m Migration) ReplacedInLastPass(d journal.Direction) map[string]int {
	count := map[string]int{}
	for _, s := range slices.Backward(m.Steps) {
		if s.Direction != d || s.Status == StepRolledBack {
			continue
		}
		for _, a := range s.Actions {
			if a.Replaces > 0 && a.Result == StepDone {
				count[a.Group] += a.Replaces
			}
		}
		if d != journal.Forward && s.Number == 1 {
			break
		}
	}
	return count
}
