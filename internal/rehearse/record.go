package rehearse

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/shell"
)

// A recorder is the [reconcile.Progress] that writes steps, actions and gates into the evidence and shows them. A run
// without probe sources calls it from one goroutine.
type recorder struct {
	*rehearsal
	onAction func(reconcile.Action) // called before each action

	stepBegan, actionBegan time.Time
}

func (r *recorder) currentStep() *evidence.Step { return &r.evidence.Steps[len(r.evidence.Steps)-1] }

// currentAction returns the step's last action. Gates that are checked before the first action get an action of their
// own.
func (r *recorder) currentAction() *evidence.Action {
	s := r.currentStep()
	if len(s.Actions) == 0 {
		s.Actions = []evidence.Action{{What: "check the step's preconditions", Gates: []journal.GateResult{}}}
	}
	return &s.Actions[len(s.Actions)-1]
}

// describeCurrentAction returns the number of the current step and what its action does, or "the start".
func (r *recorder) describeCurrentAction() string {
	if len(r.evidence.Steps) == 0 {
		return "the start"
	}
	return fmt.Sprintf("step %d, %s", len(r.evidence.Steps), r.currentAction().What)
}

// Step records and shows that a step of the plan begins.
func (r *recorder) Step(s plan.Planned) {
	if len(r.cfg.Plan.Steps) == 0 {
		s.ID = "" // the step is not in the plan
	}
	r.evidence.Steps, r.stepBegan = append(r.evidence.Steps, evidence.Step{ID: s.ID, Title: s.Title, Why: s.Why}), time.Now()
	r.cfg.Progress.Step(s.Number, s.Title)
}

// Acting records and shows that an action begins, and calls onAction.
func (r *recorder) Acting(a reconcile.Action) {
	s := r.currentStep()
	s.Actions, r.actionBegan = append(s.Actions, evidence.Action{Node: a.Node, What: a.What, Gates: []journal.GateResult{}}), time.Now()
	r.cfg.Progress.Acting(a.Node, a.What)
	r.onAction(a)
}

// Gate records and shows the result of a check. A first failure that a stall of this machine explains becomes unknown.
func (r *recorder) Gate(node string, g journal.GateResult) {
	if now := time.Now(); g.Verdict != journal.Pass && r.failure == nil {
		r.failure = &failure{began: now.Add(-g.Took), ended: now, gate: &g}
		if r.failure.isExplainedBy(r.lab.Stalls()) {
			g.Verdict = journal.Unknown
		}
	}
	a := r.currentAction()
	a.Gates = append(a.Gates, g)
	r.cfg.Progress.Gate(node, g)
}

// Outcome records the duration of the action that has ended, and its failure if why is not empty.
func (r *recorder) Outcome(_ reconcile.Action, why string) {
	if why != "" && r.failure == nil {
		r.failure = &failure{began: r.actionBegan, ended: time.Now()}
	}
	a := r.currentAction()
	if len(a.Gates) == 0 {
		a.Error = why
	}
	a.Took, r.currentStep().Took = time.Since(r.actionBegan), time.Since(r.stepBegan)
	r.recordLateJoins(len(r.evidence.Steps))
}

// Output shows a line that the running action has logged.
func (r *recorder) Output(line string) { r.cfg.Progress.Note(line) }

// Note shows a message of the migration to the operator, except the notice about changes to the cluster spec.
func (r *recorder) Note(line string) {
	if line != reconcile.SpecChangeNotice(shell.Target{Name: r.cfg.Cluster.Name}) { // a rehearsal changes no spec
		r.cfg.Progress.Note(line)
	}
}

// Started, Observed, Waiting and Measured ignore the events of [reconcile.Progress] that a rehearsal does not report.
func (*recorder) Started(runstate.Pass)         {}
func (*recorder) Observed(reconcile.Snapshot)   {}
func (*recorder) Waiting(_, _ string)           {}
func (*recorder) Measured([]probe.Availability) {}
