package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// ApprovalPrompt is what an operator needs to know to approve a step. It follows from the plan and the journal alone.
type ApprovalPrompt struct {
	Step       int           `json:"step"`
	ID         plan.StepID   `json:"id"`
	Title      string        `json:"title"`
	Why        string        `json:"why"`
	Minutes    int           `json:"minutes"` // estimated
	Downtime   plan.Downtime `json:"downtime,omitzero"`
	NoRollback bool          `json:"noRollback,omitempty"` // once the step has started
	// Replaced counts the nodes that were replaced so far.
	Replaced NodeCount `json:"replaced"`
	// Verified are the checks that have passed since the last node was replaced, oldest first.
	Verified []PassedCheck `json:"verified"`
	// Workloads compares the workloads with what they were before the run. It is nil in a lab, and if the run has no census.
	Workloads *journal.Comparison `json:"workloads,omitempty"`
	// GivenUp are the workloads that the run has gone on without.
	GivenUp []journal.Workload `json:"givenUp,omitempty"`
	Account Account            `json:"account,omitzero"`
	// CheckFirst is what the run cannot verify, for the operator to do.
	CheckFirst []string `json:"checkFirst"`

	run          string
	canRollBack  bool   // before the step
	kopsVersion  string // that can serve the cluster before the step
	rollbackCost string
	timeLeft     TimeLeft
	restrictions []string
}

// PassedCheck is the latest result of a check.
type PassedCheck struct {
	Name string    `json:"name"`
	Step int       `json:"step"`
	At   time.Time `json:"at"`
}

// ApprovalNote is the detail of the note that a run waits for approval. It keeps the executor's advice for commands that
// cannot observe the cluster.
type ApprovalNote struct {
	journal.NoteDetail
	Advice []string `json:"advice,omitempty"`
}

// ApprovalPrompt returns the prompt for the run's next step; false unless that step waits for approval.
func (r Record) ApprovalPrompt() (ApprovalPrompt, bool) {
	at, err := Replay(r.Plan, r.Entries)
	if err != nil || at.Begun || at.Pass.Done >= len(at.Pass.Steps) {
		return ApprovalPrompt{}, false
	}
	s := at.Pass.Steps[at.Pass.Done]
	if _, approved := r.Control.Approval(at.Pass.Number, s); approved || !s.NeedsApproval {
		return ApprovalPrompt{}, false
	}
	done := summarize(r.Plan, at.Pass, r.Entries)
	workloads := Workloads{Comparison: comparisonAt(r.Entries, s), GivenUp: WorkloadsOf(r.Entries).GivenUp}
	return ApprovalPrompt{
		Step: s.Number, ID: s.ID, Title: s.Title, Why: s.Why, Minutes: s.Cost.Minutes, Downtime: r.Plan.Problem.Downtime(s.ID),
		NoRollback: !CanRollBack(r.Plan, s.Number), canRollBack: CanRollBack(r.Plan, at.Reached),
		kopsVersion:  servingKops(r.Plan, at.Reached),
		rollbackCost: describeRollbackCost(r, at, s), timeLeft: at.Schedule(r, time.Now()).TimeLeft(), restrictions: restrictions(r.Plan.Problem),
		Replaced: done.replaced, Verified: done.passed, Workloads: workloads.Comparison, GivenUp: workloads.GivenUp, Account: AccountOf(r.Entries), run: RunID(r.Plan),
		CheckFirst: slices.Concat(workloadChecklist(workloads), approvalChecklist(r.Plan.Problem, s), journaledAdvice(r.Entries, s)),
	}, true
}

// CanRollBack reports whether a plan has a rollback once a step has started.
func CanRollBack(f plan.File, step int) bool {
	first := f.Headline().NoRollback
	return step > 0 && (first == 0 || step < first)
}

// servingKops returns the version of kOps for a command that reads the cluster, once a plan has reached a step. A kOps without gossip
// does not serve the cluster before it has updated it.
func servingKops(f plan.File, reached int) string {
	updated := slices.ContainsFunc(f.Steps[:reached], func(s plan.Planned) bool { return s.ID.Updates() != "" })
	if f.Problem.IsDirect() && !updated {
		return cmp.Or(f.KopsVersion(), kops.MigrationRelease.LatestVersion())
	}
	return f.Problem.Release().VersionAfter(f.KopsVersion())
}

const validateAdvice = "the cluster validates: "

func describeValidation(t shell.Target) string {
	return validateAdvice + t.Kops("validate cluster").String()
}

// approvalChecklist returns what to check before a step that needs approval.
func approvalChecklist(p plan.Problem, s plan.Planned) (all []string) {
	if p.Via != plan.Lab {
		all = append(all, describeValidation(shell.Target{Name: p.Cluster}))
	}
	if !p.Downtime(s.ID).IsZero() {
		all = append(all, "you have announced the API downtime")
	}
	return append(all, s.ID.ToConfirm()...)
}

// journaledAdvice returns what the executor advised when the run last came to a step's approval, with the time.
func journaledAdvice(entries []journal.Entry, s plan.Planned) []string {
	for _, e := range slices.Backward(entries) {
		var note ApprovalNote
		if e.Kind != journal.Note || e.Result != EndedWaiting || e.Step != journal.StepKey(s) || e.Decode(&note) != nil {
			continue
		}
		if len(note.Advice) > 0 {
			note.Advice[0] += " (at " + clockTime(e.Time) + ")"
		}
		return note.Advice
	}
	return nil
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04 MST") }

// Lines returns [ApprovalPrompt.Facts] and [ApprovalPrompt.Answers], with an empty line between them.
func (p ApprovalPrompt) Lines(c Commands, resume shell.Line) Rows {
	return slices.Concat(p.Facts(c), Rows{{}}, p.Answers(c, resume))
}

// Answers returns the commands that answer the prompt. resume is the command that starts the run again; empty while a process waits.
func (p ApprovalPrompt) Answers(c Commands, resume shell.Line) (rows Rows) {
	rows.AddCommands("approve", c.Approve(p.Step))
	if !resume.IsZero() {
		rows.AddCommands("then resume", resume)
	}
	if p.canRollBack {
		rows = append(rows, c.PreviewRollback())
	}
	return rows
}

// Facts returns what was verified, what the step does, what to check first, and what a rollback costs.
func (p ApprovalPrompt) Facts(c Commands) Rows {
	downtime := "no API downtime"
	if !p.Downtime.IsZero() {
		downtime = "API downtime: " + p.Downtime.Description
	}
	next := []string{fmt.Sprintf("step %d (%s): %s", p.Step, p.ID, p.Title), p.Why, "takes about " + humanize.Minutes(max(p.Minutes, 1)) + "; " + downtime}
	if p.NoRollback {
		next = append(next, "no rollback afterwards")
	}
	var rows Rows
	rows.Add("Verified", p.describeVerifiedSoFar()...)
	if p.Workloads.IsKnown() {
		rows.Add("Workloads", p.describeWorkloads())
	}
	rows.AddAdvice("Your edits", p.Account.Reminder(c.Target, p.run)...)
	rows.Add("Next", next...)
	rows = append(rows, p.checklistRows(c)...)
	rows.Add("Time left", p.timeLeft.String())
	rows.Add("Rollback", p.rollbackCost)
	rows.Add("Meanwhile", p.restrictions...)
	return rows
}

// checklist returns CheckFirst, with commands that work in the operator's shell.
func (p ApprovalPrompt) checklist(c Commands) []string {
	return lists.Map(p.CheckFirst, func(line string) string {
		if strings.HasPrefix(line, validateAdvice) { // the journal does not say how the operator names the state store
			return describeValidation(c.withKops(p.kopsVersion))
		}
		return line
	})
}

// checklistRows returns the checklist, in which only the validation has a command. The other lines may quote the cluster.
func (p ApprovalPrompt) checklistRows(c Commands) (rows Rows) {
	rows.Add("Check first", p.checklist(c)...)
	for i, row := range rows {
		if strings.HasPrefix(row.Text, validateAdvice) {
			rows[i].Kind = AdviceRow
		}
	}

	return rows
}

func (p ApprovalPrompt) describeWorkloads() string {
	return fmt.Sprintf("%s (at %s)", p.workloads().summarize(), clockTime(p.Workloads.At))
}

func (p ApprovalPrompt) workloads() Workloads {
	return Workloads{Comparison: p.Workloads, GivenUp: p.GivenUp}
}

// Losses returns a line for each workload that lacks pods, or was given up.
func (p ApprovalPrompt) Losses() []string { return p.workloads().describeLosses() }

func (p ApprovalPrompt) describeVerifiedSoFar() (lines []string) {
	if p.Replaced != (NodeCount{}) {
		lines = append(lines, p.Replaced.String()+" replaced")
	}
	for _, c := range p.Verified {
		lines = append(lines, fmt.Sprintf("%s (step %d, %s)", c.Name, c.Step, clockTime(c.At)))
	}
	if len(lines) == 0 {
		return []string{"nothing yet"}
	}
	return lines
}

// IrreversibleNotice returns the clause that follows the name of a step which cannot be undone; empty for any other step.
func IrreversibleNotice(irreversible bool) string {
	if irreversible {
		return ", which cannot be undone"
	}
	return ""
}

// DowntimeNotice returns the announcement of a step's API downtime, to be appended to a sentence about the step; empty if
// the step causes none.
func DowntimeNotice(p plan.Problem, stepID plan.StepID) string {
	if d := p.Downtime(stepID); !d.IsZero() {
		return "; API downtime: " + d.Description
	}
	return ""
}
