package step

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// ManifestEdit changes the manifest of an instance group. It is idempotent.
type ManifestEdit func(manifest []byte, g cluster.Group) ([]byte, error)

// PendingEdits returns the group objects that an edit would change, with their new contents and current versions. The
// control plane's come first, so that workers never list floating IPs that no node claims.
func (e *Env) PendingEdits(ctx context.Context, w Snapshot, edit ManifestEdit) (left []store.Object, err error) {
	for _, g := range append(w.Spec.GroupsOf(cluster.RoleControlPlane), w.Spec.GroupsOf(cluster.RoleNode)...) {
		key := store.Paths(e.Problem.Cluster).Group(g.Name)
		o, err := e.Store.Get(ctx, key)
		var data []byte
		if err == nil {
			data, err = edit(o.Data, g)
		}
		if err == nil {
			data, err = store.WithNextGeneration(w.Spec.Cloud, o.Data, data)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", store.Where(e.Store, key), err)
		}
		if !bytes.Equal(data, o.Data) {
			left = append(left, store.Object{Key: key, Data: data, Version: o.Version})
		}
	}
	return left, nil
}

// PutEdits writes edited objects in order, each only if it still has the version that was read.
func (e *Env) PutEdits(ctx context.Context, edited []store.Object, logf func(string)) error {
	for _, o := range edited {
		if _, err := e.Store.Put(ctx, o.Key, o.Data, o.Version); err != nil {
			return fmt.Errorf("change %s: %w", store.Where(e.Store, o.Key), err)
		}
		logf("changed " + store.Where(e.Store, o.Key))
	}
	return nil
}

// EditManifests returns the action that applies edit to each instance group in the state store, with compare-and-swap.
func (e *Env) EditManifests(ctx context.Context, w Snapshot, s plan.Planned, checkName string, edit ManifestEdit) ([]reconcile.Action, error) {
	left, err := e.PendingEdits(ctx, w, edit)
	if err != nil || len(left) == 0 && !w.IncludeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "groups", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error { return e.PutEdits(ctx, left, logf) },
		Gates: []reconcile.Gate{e.VerdictGate(checkName, time.Minute, func(ctx context.Context, w Snapshot) (journal.Verdict, string) {
			switch left, err := e.PendingEdits(ctx, w, edit); {
			case err != nil:
				return reconcile.Undecided(err)
			case len(left) > 0:
				return journal.Fail, store.Where(e.Store, left[0].Key) + " still needs the change"
			}
			return journal.Pass, "confirmed in the state store"
		})},
	}}, nil
}
