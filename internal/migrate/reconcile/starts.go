package reconcile

import "github.com/muster-dev/muster/internal/migrate/journal"

// Starts returns the record of each time that the run was started or resumed, oldest first.
func (r Record) Starts() ([]journal.BegunDetail, error) {
	var all []journal.BegunDetail
	for _, e := range r.Entries {
		if e.Kind != journal.Begun {
			continue
		}
		var b journal.BegunDetail
		if err := decodeDetail(e, &b); err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	return all, nil
}
