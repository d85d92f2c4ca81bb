package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/draft"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// An Agreement is what the operator has decided about a run's blockers. It is stored beside the journal, so that every machine and every
// printed command can continue the run.
type Agreement struct {
	Accepted []AcceptedFinding `json:"accepted,omitempty"`
	// Edits are those that Muster has made to keep today's state. No rollback undoes them.
	Edits []SpecEdit `json:"edits,omitempty"`
}

// An AcceptedFinding is accepted for as long as it has the same values.
type AcceptedFinding struct {
	audit.Acceptance
	Observed string `json:"observed"`
}

// A SpecEdit is an edit of an instance group, or without one of the cluster's spec.
type SpecEdit struct {
	Group  string             `json:"group,omitempty"`
	Fields []specchange.Field `json:"fields"`
}

const agreementName = "agreed.json"

func agreementKey(file plan.File) string {
	return runstate.Key(file.Problem.Cluster, runstate.RunID(file), agreementName)
}

// ReadAgreement returns that of a plan's run; zero if it has none.
func ReadAgreement(ctx context.Context, st store.Store, file plan.File) (a Agreement, _ error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	object, err := st.Get(ctx, agreementKey(file))
	if err == nil {
		err = json.Unmarshal(object.Data, &a)
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return a, fmt.Errorf("read %s: %w", store.Where(st, agreementKey(file)), err)
	}
	return a, nil
}

// acceptances returns those of the request, and those that the run has recorded.
func (r *Runner) acceptances() []audit.Acceptance {
	return slices.Concat(r.request.Accepted, lists.Map(r.agreement.Accepted, func(f AcceptedFinding) audit.Acceptance { return f.Acceptance }))
}

// recordAgreement makes the edits that the operator has chosen for a migration that is about to begin, and stores them with what is accepted. The
// caller has the lock.
func (r *Runner) recordAgreement(ctx context.Context) error {
	if r.verdict == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	st, file := r.config.Store, r.config.Plan
	a := Agreement{Edits: r.agreement.Edits}
	for _, f := range r.verdict.Report.Findings {
		if f.Accepted != nil && f.CanBeAccepted() {
			a.Accepted = append(a.Accepted, AcceptedFinding{f.Accept(f.Accepted.Reason), f.Observed})
		}
	}

	for _, w := range draft.Pending(st) {
		fields, err := specchange.Between(w.Old.Data, w.Data)
		if err != nil {
			return fmt.Errorf("compare %s with its edit: %w", store.Where(st, w.Old.Key), err)
		}

		edit := SpecEdit{Fields: fields}
		if w.Old.Key != store.Paths(file.Problem.Cluster).Config() {
			edit.Group = path.Base(w.Old.Key)
		}
		a.Edits = append(a.Edits, edit)
	}

	if len(a.Accepted)+len(a.Edits) == 0 {
		return nil
	}

	err := draft.Commit(ctx, st)
	if errors.Is(err, store.ErrConflict) {
		return &ChangedError{"the spec was edited while the question was open"}
	}
	if err != nil {
		return fmt.Errorf("edit the spec to keep today's state: %w", err)
	}
	if _, err := store.Update(ctx, st, agreementKey(file), func([]byte) ([]byte, error) { return json.Marshal(a) }); err != nil {
		return fmt.Errorf("write %s: %w", store.Where(st, agreementKey(file)), err)
	}
	return nil
}
