package audit

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/disk/strictyaml"
)

// Acceptance is a decision to tolerate a finding until a given day, or for as long as it has the same values.
type Acceptance struct {
	ID      string    `json:"id"`
	Subject string    `json:"subject,omitempty"` // empty: any subject
	Reason  string    `json:"reason"`
	Until   time.Time `json:"until,omitzero"` // exclusive: midnight UTC after the last day
	// Values takes the place of Until in an acceptance of [Finding.Accept].
	Values string `json:"values,omitempty"`
	// Keep means that a run makes the finding's edit of an add-on again after each update. It covers no finding of which that is impossible.
	Keep bool `json:"keep,omitempty"`
	// BlankSubject means that the file has the key subject without a value, as after a variable that was not set.
	BlankSubject bool `json:"-"`
}

// Accept returns the acceptance of this finding with today's values, and of no other.
func (f Finding) Accept(reason string) Acceptance {
	return Acceptance{ID: f.ID, Subject: f.Subject, Reason: reason, Values: cmp.Or(f.Values, f.Observed)}
}

// Keep is [Finding.Accept] for an edit of an add-on that a run is to make again.
func (f Finding) Keep(reason string) Acceptance {
	a := f.Accept(reason)
	a.Keep = true
	return a
}

// findAcceptance returns the acceptance that covers f, or nil. One that keeps an edit wins. A stored acceptance may have the ID MU750 for MU753.
func findAcceptance(f Finding, accepted []Acceptance, now time.Time) (found *Acceptance) {
	if f.ID == keysDiffer {
		return nil
	}

	for _, a := range accepted {
		isAbout := (a.ID == f.ID || a.ID == harmfulDrift && f.ID == harmfulOwn) && a.HasSubject(f.Subject)
		isValid := now.Before(a.Until) || a.Values != "" && a.Values == cmp.Or(f.Values, f.Observed)
		switch {
		case !isAbout || !isValid:
		case a.Keep && f.CanBeMadeAgain:
			return &a
		case !a.Keep && found == nil:
			found = &a
		}
	}
	return found
}

// HasSubject reports whether the acceptance is about a subject. That of a pod's data, or of a pod without a controller, may be a glob.
func (a Acceptance) HasSubject(subject string) bool {
	if a.Subject == "" || a.Subject == subject {
		return true
	}

	matches, _ := path.Match(a.Subject, subject) // a malformed glob matches nothing

	return matches && (a.ID == DataOnNode || a.ID == PodIsLost)
}

// AcceptsLoss reports whether one of some acceptances lets a run destroy what a finding with an ID and a subject would be about. One with
// values holds whatever they are now, since they name the node that a pod had before the run.
func AcceptsLoss(accepted []Acceptance, now time.Time, id, subject string) bool {
	for _, a := range accepted {
		isAbout := a.ID == id && (a.HasSubject(subject) || id == DataOnNode && a.HasSubject(SubjectOfData(subject)))
		isValid := now.Before(a.Until) || a.Values != ""
		if isAbout && isValid {
			return true
		}
	}

	return false
}

// jobOfCronJob matches a Job that a CronJob has created, whose name ends with its time in minutes since 1970.
var jobOfCronJob = regexp.MustCompile(`^([^/]+)/job/(.+)-\d{8}$`)

// SubjectOfData returns the subject of [DataOnNode] for a workload's NAMESPACE/KIND/NAME. That of a CronJob's Job is the CronJob.
func SubjectOfData(workload string) string {
	return jobOfCronJob.ReplaceAllString(workload, "$1/cronjob/$2")
}

// ReadAcceptances reads a file of acceptances:
//
//	accept:
//	- id: MU310
//	  subject: atlas.k8s.local   # optional; default: any subject
//	  reason: ports are closed to all but nodes
//	  until: 2027-03-31
//	  keep: true                 # optional, and only for MU750; see [Acceptance.Keep]
//
// Each needs a reason and a last day (UTC). An error names the entry.
func ReadAcceptances(data []byte) ([]Acceptance, error) {
	type document struct {
		Accept []struct {
			ID      string `yaml:"id"`
			Subject string `yaml:"subject"`
			Reason  string `yaml:"reason"`
			Until   string `yaml:"until"`
			Keep    bool   `yaml:"keep"`
		} `yaml:"accept"`
	}
	file, err := strictyaml.Decode[document](data, "a file of accepted findings")
	if err != nil && !errors.Is(err, strictyaml.ErrEmpty) {
		first, _, _ := strings.Cut(err.Error(), "\n")
		return nil, fmt.Errorf("read the accepted findings: %s", first)
	}
	var nodes struct{ Accept []struct{ Subject yaml.Node } } // which tell an empty value from a missing key
	_ = yaml.Unmarshal(data, &nodes)                         // it was decoded above
	var all []Acceptance
	for i, a := range file.Accept {
		where := fmt.Sprintf("entry %d (%s)", i+1, cmp.Or(a.ID, "unknown"))
		if _, ok := RuleOf(a.ID); !ok {
			return nil, fmt.Errorf("%s: no finding has this ID; muster explain lists them", where)
		}
		if a.Reason == "" {
			return nil, fmt.Errorf("%s: reason is missing; write why the finding is acceptable", where)
		}
		if a.Keep && a.ID != harmfulDrift {
			return nil, fmt.Errorf("%s: keep is only for an edit of an add-on, whose finding is %s; remove it", where, harmfulDrift)
		}
		last, err := time.Parse(time.DateOnly, a.Until)
		if err != nil {
			return nil, fmt.Errorf("%s: until is %q; give the last valid day, such as 2027-03-31", where, a.Until)
		}
		hasSubject := i < len(nodes.Accept) && !nodes.Accept[i].Subject.IsZero()
		all = append(all, Acceptance{ID: a.ID, Subject: a.Subject, Reason: a.Reason, Until: last.AddDate(0, 0, 1), Keep: a.Keep, BlankSubject: hasSubject && a.Subject == ""})
	}
	return all, nil
}

// LastDay returns the last day on which the acceptance is valid, as YYYY-MM-DD.
func (a Acceptance) LastDay() string { return a.Until.AddDate(0, 0, -1).Format(time.DateOnly) }
