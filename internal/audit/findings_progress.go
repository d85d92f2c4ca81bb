package audit

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// Progress is where an unfinished run of Muster is.
type Progress struct {
	// Step is the number of the step that is running, or that comes next, of Steps.
	Step  int `json:"step"`
	Steps int `json:"steps"`
	// Rollback is true if the steps are those of a rollback or an abort.
	Rollback bool `json:"rollback,omitempty"`
	// KeepsDNSController is true while the run keeps dns-controller running, although kOps has removed the add-on.
	KeepsDNSController bool `json:"-"`
}

// String returns the progress as a sentence.
func (p Progress) String() string {
	what := "A migration"
	if p.Rollback {
		what = "A rollback"
	}
	return fmt.Sprintf("%s is in progress, at step %d of %d.", what, p.Step, p.Steps)
}

// discountRunEffects takes from the findings what an unfinished run has caused, and resolves in a later step. What a run cannot
// cause, such as a PodDisruptionBudget that blocks a drain, stays: it may be why the run has stopped.
func discountRunEffects(in Input, r *Report) {
	if in.Run == nil {
		return
	}
	r.Findings = slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.ID == NoLoadBalancer }) // the run's plan has solved it
	for i := range r.Findings {
		switch f := &r.Findings[i]; {
		case f.has(unappliedByRun):
			f.Severity, f.ResolvedBy = Info, cluster.None
		case f.has(causedByRoll):
			f.Severity, f.Blocks = Medium, Nothing
		}
	}
}
