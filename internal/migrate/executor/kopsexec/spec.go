package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

// setDNSType returns the step that sets spec.topology.dns.type in the cluster's spec, and with it the kept sysctl, in one compare-and-swap.
func (e *Executor) setDNSType(none bool) step.ActionsFunc {
	id, value, check := plan.StepSetNone, "None", "spec.topology.dns.type is None"
	if !none {
		id, value, check = plan.StepUnsetNone, "Private", "spec.topology.dns.type is not None"
	}

	return func(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Action, error) {
		if w.Spec.UsesNoneDNS() == none && !w.IncludeDone {
			return nil, nil
		}

		changes, err := specchange.OfStep(e.env.Problem, id, specchange.Current{Spec: w.Spec})
		if err != nil {
			return nil, err
		}

		return []reconcile.Action{{
			ID:   "spec",
			What: "set spec.topology.dns.type to " + value,
			Do: func(ctx context.Context, logf func(string)) error {
				key := store.Paths(e.env.Problem.Cluster).Config()
				_, err := store.Update(ctx, e.env.Store, key, func(old []byte) ([]byte, error) {
					edited, err := changes.Objects[0].ApplyTo(old)
					if err != nil {
						return nil, err
					}
					if applied, ok := w.GenerationBeforeOnlyEdit(); ok && !none {
						return store.WithGeneration(edited, applied) // or kOps would list every server as outdated
					}
					return store.WithNextGeneration(w.Spec.Cloud, old, edited)
				})
				if err != nil {
					return fmt.Errorf("change %s: %w", store.Where(e.env.Store, key), err)
				}

				logf(store.Where(e.env.Store, key) + ": spec.topology.dns.type is " + value)
				return nil
			},
			Gates: []reconcile.Gate{e.env.BoolGate(check, time.Minute, func(w step.Snapshot) (bool, string) {
				return w.Spec.UsesNoneDNS() == none, fmt.Sprintf("the spec in the state store has %q", w.Spec.DNSType)
			})},
		}}, nil
	}
}

// preserveHosts returns the action that adds the boothook that preserves /etc/hosts to the groups that the plan names.
func (e *Executor) preserveHosts(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	config, err := e.env.Store.Get(ctx, store.Paths(e.env.Problem.Cluster).Config())
	if err != nil {
		return nil, err
	}

	startupScript, err := kopshook.UsesStartupScript(config.Data)
	switch {
	case err != nil:
		return nil, err
	case startupScript:
		return nil, errors.New("nodes with a boothook do not boot if spec.cloudConfig.gceUseStartupScript is set; unset that field, or use an image without manage_etc_hosts, and make a new plan")
	}
	return e.env.EditManifests(ctx, w, s, "the affected instance groups' specs have the /etc/hosts boothook", e.inPreservedGroups(kopshook.PreserveHosts))
}

// unpreserveHosts returns the action that removes the boothook that preserves /etc/hosts from the instance groups.
func (e *Executor) unpreserveHosts(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	return e.env.EditManifests(ctx, w, s, "the affected instance groups' specs have no /etc/hosts boothook", e.inPreservedGroups(kopshook.UnpreserveHosts))
}

// inPreservedGroups limits an edit to the instance groups whose hosts block the plan preserves.
func (e *Executor) inPreservedGroups(edit func(manifest []byte) ([]byte, error)) step.ManifestEdit {
	return func(manifest []byte, g cluster.Group) ([]byte, error) {
		if !slices.Contains(e.env.Problem.PreserveHosts, g.Name) {
			return manifest, nil
		}
		return edit(manifest)
	}
}
