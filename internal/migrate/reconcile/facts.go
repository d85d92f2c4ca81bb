package reconcile

import "github.com/muster-dev/muster/internal/migrate/plan"

// Facts returns the latest facts in a run's journal: those observed when a step ended, a pass began or the plan was
// made.
func (r Record) Facts() ([]plan.Fact, error) {
	p, err := replay(r.Plan, r.Entries)
	return p.facts, err
}
