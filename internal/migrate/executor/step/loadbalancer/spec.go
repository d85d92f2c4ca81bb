package loadbalancer

import (
	"bytes"
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

// EditSpec makes the changes of a step to the specs in the state store, with compare-and-swap.
func EditSpec(ctx context.Context, env *step.Env, id plan.StepID, logf func(string)) error {
	w, err := env.ObserveCloud(ctx)
	if err != nil {
		return err
	}
	left, err := pendingEdits(ctx, env, w, id)
	if err != nil {
		return err
	}
	return env.PutEdits(ctx, left, logf)
}

// pendingEdits returns the objects that lack a change of a step, with their new contents and current versions.
func pendingEdits(ctx context.Context, env *step.Env, w step.Snapshot, id plan.StepID) (left []store.Object, _ error) {
	p := env.Problem
	if p.Classic == nil { // a stored plan may lack the field
		if p.Classic = problem.ClassicOf(w.Spec, w.Cloud); p.Classic != nil {
			p.Classic.InSANs = false // this run may have added it
		}
	}
	changes, err := specchange.OfStep(p, id, specchange.Current{Spec: w.Spec})
	if err != nil {
		return nil, err
	}
	for _, change := range changes.Objects {
		key := store.Paths(p.Cluster).Config()
		if change.Group != "" {
			key = store.Paths(p.Cluster).Group(change.Group)
		}
		o, err := env.Store.Get(ctx, key)
		var edited []byte
		if err == nil {
			edited, err = change.ApplyTo(o.Data)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", store.Where(env.Store, key), err)
		}
		if !bytes.Equal(edited, o.Data) {
			left = append(left, store.Object{Key: key, Data: edited, Version: o.Version})
		}
	}
	return left, nil
}
