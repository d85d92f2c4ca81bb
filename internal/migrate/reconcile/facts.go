package reconcile

import "github.com/muster-dev/muster/internal/migrate/plan"

// Facts returns the latest cluster observations that the plan depends on, from the run's journal: those made when a
// step ended, when a migration, rollback or abort began, or when the plan was made.
func (r Record) Facts() ([]plan.Fact, error) {
	p, err := replay(r.Plan, r.Entries)
	return p.facts, err
}
