package kopsexec

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// preserveHosts returns the action that adds the boothook that preserves /etc/hosts to the groups that the plan names.
func (e *Executor) preserveHosts(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	config, err := e.Store.Get(ctx, store.Paths(e.Problem.Cluster).Config())
	if err != nil {
		return nil, err
	}
	switch startupScript, err := kopshook.UsesStartupScript(config.Data); {
	case err != nil:
		return nil, err
	case startupScript:
		return nil, errors.New("nodes with a boothook do not boot if spec.cloudConfig.gceUseStartupScript is set; unset that field, or use an image without manage_etc_hosts, and make a new plan")
	}
	return e.editManifests(ctx, w, s, "the affected instance groups' specs have the /etc/hosts boothook", e.inPreservedGroups(kopshook.PreserveHosts))
}

// unpreserveHosts returns the action that removes the boothook that preserves /etc/hosts from the instance groups.
func (e *Executor) unpreserveHosts(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	return e.editManifests(ctx, w, s, "the affected instance groups' specs have no /etc/hosts boothook", e.inPreservedGroups(kopshook.UnpreserveHosts))
}

// inPreservedGroups limits an edit to the instance groups whose hosts block the plan preserves.
func (e *Executor) inPreservedGroups(edit func(manifest []byte) ([]byte, error)) manifestEdit {
	return func(manifest []byte, g cluster.Group) ([]byte, error) {
		if !slices.Contains(e.Problem.PreserveHosts, g.Name) {
			return manifest, nil
		}
		return edit(manifest)
	}
}
