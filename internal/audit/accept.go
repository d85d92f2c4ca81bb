package audit

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/disk/strictyaml"
)

// ReadAcceptances reads a file of acceptances:
//
//	accept:
//	- id: MU310
//	  subject: atlas.k8s.local   # optional; default: any subject
//	  reason: ports are closed to all but nodes
//	  until: 2027-03-31
//
// Each needs a reason and a last day (UTC). An error names the entry.
func ReadAcceptances(data []byte) ([]Acceptance, error) {
	type document struct {
		Accept []struct {
			ID      string `yaml:"id"`
			Subject string `yaml:"subject"`
			Reason  string `yaml:"reason"`
			Until   string `yaml:"until"`
		} `yaml:"accept"`
	}
	file, err := strictyaml.Decode[document](data, "a file of accepted findings")
	if err != nil && !errors.Is(err, strictyaml.ErrEmpty) {
		first, _, _ := strings.Cut(err.Error(), "\n")
		return nil, fmt.Errorf("read the accepted findings: %s", first)
	}
	var all []Acceptance
	for i, a := range file.Accept {
		where := fmt.Sprintf("entry %d (%s)", i+1, cmp.Or(a.ID, "unknown"))
		if _, ok := RuleOf(a.ID); !ok {
			return nil, fmt.Errorf("%s: no finding has this ID; muster explain lists them", where)
		}
		if a.Reason == "" {
			return nil, fmt.Errorf("%s: reason is missing; write why the finding is acceptable", where)
		}
		last, err := time.Parse(time.DateOnly, a.Until)
		if err != nil {
			return nil, fmt.Errorf("%s: until is %q; give the last valid day, such as 2027-03-31", where, a.Until)
		}
		all = append(all, Acceptance{ID: a.ID, Subject: a.Subject, Reason: a.Reason, Until: last.AddDate(0, 0, 1)})
	}
	return all, nil
}

// LastDay returns the last day on which the acceptance is valid, as YYYY-MM-DD.
func (a Acceptance) LastDay() string { return a.Until.AddDate(0, 0, -1).Format(time.DateOnly) }
