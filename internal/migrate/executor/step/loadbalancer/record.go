package loadbalancer

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// record is what a run stores about the load balancers, beside its journal. A run need not have one.
type record struct {
	// Before has, for each step that opens a way to the API, what there was before it. A rollback returns to that.
	Before map[plan.StepID]cloud.APIAccess `json:"before,omitempty"`
	// Moved is when the run last used the address of the Classic Load Balancer.
	Moved time.Time `json:"moved,omitzero"`
	// Names has the DNS names that have led to a load balancer which the run takes out of service.
	Names map[string]oldRecord `json:"names,omitempty"`
}

func stored(env *step.Env) step.Record {
	return env.RunRecord("balancer.json", "a rollback does not know which settings and rules the load balancer had before the run")
}

// CheckRecord fails if what the run has stored about the load balancers cannot be read.
func CheckRecord(ctx context.Context, env *step.Env) error {
	_, err := readRecord(ctx, env)
	return err
}

func readRecord(ctx context.Context, env *step.Env) (r record, err error) {
	err = env.ReadJSON(ctx, stored(env), &r)
	return r, err
}

// RememberAccess stores what a rollback has to restore of a step that is about to begin. It does nothing for most steps.
func RememberAccess(ctx context.Context, env *step.Env, s plan.Planned) error {
	if !s.ID.IsRemovedByRollback(env.Problem) {
		return nil
	}
	r, err := readRecord(ctx, env)
	if _, known := r.Before[s.ID]; known || err != nil {
		return err
	}
	w, err := env.ObserveOrReuse(ctx)
	if err != nil {
		return err
	}
	want, err := exposureOf(w)
	if err != nil {
		return err
	}
	if r.Before == nil {
		r.Before = map[plan.StepID]cloud.APIAccess{}
	}
	if r.Before[s.ID], err = env.Infrastructure.ReadAccess(ctx, want); err != nil {
		return err
	}
	return env.WriteJSON(ctx, stored(env), r)
}

// readBefore returns the load balancer's exposure, and what [RememberAccess] has stored for the plan's step with a trait.
func (b balancer) readBefore(ctx context.Context, w step.Snapshot, trait func(plan.StepID) bool) (want cloud.Exposure, before cloud.APIAccess, err error) {
	if want, err = exposureOf(w); err != nil {
		return want, before, err
	}
	r, err := readRecord(ctx, b.env)
	id, _ := lists.Find(b.env.Steps, trait)
	return want, r.Before[id], err
}

func exposureOf(w step.Snapshot) (cloud.Exposure, error) {
	lb, _ := w.Balancer()
	return step.ExposureOf(w.Manifest, lb.ID)
}
