package kopsexec

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// setDNSType returns the step that sets spec.topology.dns.type in the cluster's spec, with compare-and-swap.
func (e *Executor) setDNSType(none bool) actionsFunc {
	value, check := "None", "spec.topology.dns.type is None"
	if !none {
		value, check = "Private", "spec.topology.dns.type is not None"
	}
	return func(_ context.Context, w snapshot, _ plan.Planned) ([]reconcile.Action, error) {
		if w.Spec.UsesNoneDNS() == none && !w.includeDone {
			return nil, nil
		}
		path, err := spec.ParsePath("spec.topology.dns.type")
		if err != nil {
			return nil, err
		}
		return []reconcile.Action{{
			ID:   "spec",
			What: "set spec.topology.dns.type to " + value,
			Do: func(ctx context.Context, logf func(string)) error {
				key := store.Paths(e.Problem.Cluster).Config()
				_, err := store.Update(ctx, e.Store, key, func(old []byte) ([]byte, error) {
					return spec.Edit(old, spec.Set(path, value))
				})
				if err != nil {
					return fmt.Errorf("change %s: %w", store.Where(e.Store, key), err)
				}
				logf(store.Where(e.Store, key) + ": spec.topology.dns.type is " + value)
				return nil
			},
			Gates: []reconcile.Gate{e.boolGate(check, time.Minute, func(w snapshot) (bool, string) {
				return w.Spec.UsesNoneDNS() == none, fmt.Sprintf("the spec in the state store has %q", w.Spec.DNSType)
			})},
		}}, nil
	}
}
