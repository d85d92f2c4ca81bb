package reconcile

import (
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// Starts returns the record of each time that the run was started or resumed, oldest first.
func (r Record) Starts() ([]report.Begun, error) {
	var all []report.Begun
	for _, e := range r.Entries {
		if e.Kind != journal.Begun {
			continue
		}
		var b report.Begun
		if err := detail(e, &b); err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	return all, nil
}
