package runstate

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// StoredApproval is the approval of one step in one pass. A run that is rolled back and goes forward again needs new
// approvals.
type StoredApproval struct {
	Pass int    `json:"leg"`
	Step string `json:"step"` // its [journal.StepKey]
	Request
}

// Approval is an approved step.
type Approval struct {
	Step         int         `json:"step"`
	ID           plan.StepID `json:"id"`
	Title        string      `json:"title"`
	Irreversible bool        `json:"irreversible,omitempty"`
	Request
}

// Approval returns the operator's approval of a step, if any. pass numbers the run's migration, rollback or abort.
func (c Control) Approval(pass int, s plan.Planned) (Approval, bool) {
	i := slices.IndexFunc(c.Approvals, matchesStep(pass, s))
	if i < 0 {
		return Approval{}, false
	}
	return Approval{Step: s.Number, ID: s.ID, Title: s.Title, Irreversible: s.Irreversible, Request: c.Approvals[i].Request}, true
}

// Approve records w as the approval of a step in the run's pass with that number. An earlier approval is kept.
func (c *Control) Approve(pass int, s plan.Planned, w Request) {
	if !slices.ContainsFunc(c.Approvals, matchesStep(pass, s)) {
		c.Approvals = append(c.Approvals, StoredApproval{Pass: pass, Step: journal.StepKey(s), Request: w})
	}
}

// Withdraw removes the approval of a step in the given pass: one migration, rollback or abort within the run.
func (c *Control) Withdraw(pass int, s plan.Planned) {
	c.Approvals = slices.DeleteFunc(c.Approvals, matchesStep(pass, s))
	c.WithoutBackup = slices.DeleteFunc(c.WithoutBackup, matchesStep(pass, s))
}

// AllowWithoutBackup records that an operator lets a step replace the control plane although etcd has no usable backup.
func (c *Control) AllowWithoutBackup(pass int, s plan.Planned, w Request) {
	if !slices.ContainsFunc(c.WithoutBackup, matchesStep(pass, s)) {
		c.WithoutBackup = append(c.WithoutBackup, StoredApproval{Pass: pass, Step: journal.StepKey(s), Request: w})
	}
}

// AllowsWithoutBackup reports whether [Control.AllowWithoutBackup] was called for a step of the current pass.
func (s Status) AllowsWithoutBackup(step plan.Planned) bool {
	return slices.ContainsFunc(s.Control.WithoutBackup, matchesStep(s.Pass.Number, step))
}

// matchesStep returns a test for the approval of step s in the migration, rollback or abort numbered pass.
func matchesStep(pass int, s plan.Planned) func(StoredApproval) bool {
	return func(r StoredApproval) bool { return r.Pass == pass && r.Step == journal.StepKey(s) }
}

// IsAwaitingApproval reports whether the run waits for approval: every step before the next one is done, and that one is not approved.
func (s Status) IsAwaitingApproval() bool {
	next, ok := s.Next()
	return ok && next.NeedsApproval && !s.Begun && !s.isApproved(next)
}

func (s Status) isApproved(step plan.Planned) bool {
	_, ok := s.Control.Approval(s.Pass.Number, step)
	return ok
}

// NotStarted returns the steps of the current pass that have not started.
func (s Status) NotStarted() []plan.Planned {
	steps := s.Pass.Steps[s.Pass.Done:]
	if s.Begun {
		return steps[1:]
	}
	return steps
}

// Approvals returns the approvals of steps that have not started. These can be withdrawn.
func (s Status) Approvals() []Approval {
	all := []Approval{}
	for _, step := range s.NotStarted() {
		if a, ok := s.Control.Approval(s.Pass.Number, step); ok {
			all = append(all, a)
		}
	}
	return all
}

// NextUnapproved returns the next step at which the run will wait for approval; false if there is none.
func (s Status) NextUnapproved() (plan.Planned, bool) {
	return lists.Find(s.NotStarted(), func(step plan.Planned) bool { return step.NeedsApproval && !s.isApproved(step) })
}

// LastApproved returns the most recently approved step of the current pass, started or not; false if there is none.
func (s Status) LastApproved() (plan.Planned, bool) {
	for _, r := range slices.Backward(s.Control.Approvals) {
		for _, step := range s.Pass.Steps {
			if matchesStep(s.Pass.Number, step)(r) {
				return step, true
			}
		}
	}
	return plan.Planned{}, false
}

// StepToApprove finds a step that needs approval by its number or ID. An ID that several such steps share is an error: a
// repeated command must name the same step.
func (s Status) StepToApprove(name string) (plan.Planned, error) {
	var found []plan.Planned
	var choices []string
	for _, step := range s.Pass.Steps {
		if !step.NeedsApproval {
			continue
		}
		choices = append(choices, fmt.Sprintf("%d (%s)", step.Number, step.ID))
		if name == string(step.ID) || name == strconv.Itoa(step.Number) {
			found = append(found, step)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(choices) == 0:
		return plan.Planned{}, fmt.Errorf("no step of run %s needs approval", s.Run)
	}
	return plan.Planned{}, fmt.Errorf("want the number of a step that needs approval: %s", strings.Join(choices, ", "))
}

// ApproveNext approves the run's next step if the run waits for that. It returns the step's key, and false if the run does
// not wait for approval.
func ApproveNext(ctx context.Context, s store.Store, st Status, w Request) (string, bool, error) {
	if !st.IsAwaitingApproval() {
		return "", false, nil
	}
	next, _ := st.Next()
	err := UpdateControl(ctx, s, st.Cluster, st.Run, func(c *Control) { c.Approve(st.Pass.Number, next, w) })
	return journal.StepKey(next), true, err
}
