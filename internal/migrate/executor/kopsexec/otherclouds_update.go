package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// addBalancerToSpec returns a manual action: the operator adds a load balancer to the spec and creates it with kOps.
func (e *Executor) addBalancerToSpec(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	serves := func(w snapshot) (bool, string) {
		_, made := w.Cloud.APIBalancer()
		if v, _ := e.inAllStates(w, func(s plan.State) bool { return s.NLBExists && s.NLBServesAPI }); v != journal.Pass || !made {
			return false, "no load balancer serves the API yet; " + strings.Join(s.How, "; ")
		}
		return true, "kOps can write its addresses into the workers' configuration"
	}
	if ok, _ := serves(w); ok && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{e.manualAction("balancer", s.Title, "a load balancer serves the API", serves)}, nil
}

// updateAll returns the kOps update of all instance groups.
func (e *Executor) updateAll(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	none, mode := e.rendersNone(w, s), "the spec's DNS mode"
	if none {
		mode = "DNS mode None"
	}
	rendered := func(s plan.State) bool {
		s.SpecDNSNone = s.SpecDNSNone || none
		return s.WorkerTemplates == plan.ClassSet(e.Problem.RenderedClass(s)) && s.ControlPlaneTemplateNoGossip == s.SpecDNSNone
	}
	return e.gateFullUpdate(w, s, mode, rendered, e.updateAction(s)), nil
}

// restoreAll returns the rollback's update of all instance groups, which runs the kOps that created the cluster.
func (e *Executor) restoreAll(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	restored := func(s plan.State) bool {
		return e.Problem.TemplatesRestored(s, cluster.RoleNode) && e.Problem.TemplatesRestored(s, cluster.RoleControlPlane)
	}
	args := e.Problem.Updates(s.ID)[0].Args(e.Problem.Cluster)
	return e.gateFullUpdate(w, s, "the original DNS mode", restored, reconcile.Action{
		ID: "update", What: s.Title, Timeout: updateTimeout, Commands: []string{e.oldKopsCommand(args)},
		Do: func(ctx context.Context, logf func(string)) error {
			return e.markDoneOnSuccess(s, e.runOldKops(ctx, args, logf))
		},
	}), nil
}

// gateFullUpdate returns a kOps update of all instance groups with checks added, or no action if it is done. rendered
// reports whether the groups are configured for the target DNS mode, which mode names.
func (e *Executor) gateFullUpdate(w snapshot, s plan.Planned, mode string, rendered func(plan.State) bool, update reconcile.Action) []reconcile.Action {
	if v, _ := e.inAllStates(w, rendered); v == journal.Pass && e.isStepDoneInThisProcess(s.ID) && !w.includeDone {
		return nil
	}
	runKops := update.Do
	update.Do = func(ctx context.Context, logf func(string)) error {
		if why := problem.SurplusBlocker(w.Spec, w.Cloud); why != "" {
			return errors.New(why)
		}
		return runKops(ctx, logf)
	}
	update.Gates = []reconcile.Gate{
		e.verdictGate("every instance group is configured for "+mode, time.Minute,
			e.stateCheck(rendered, "the boot configurations match", "an instance group is configured for another DNS mode")),
		e.verdictGate("the audit finds nothing that keeps a new node from joining", 5*time.Minute, func(ctx context.Context, w snapshot) (journal.Verdict, string) {
			return w.CheckNoLinkBroken(ctx)
		}),
	}
	return []reconcile.Action{update}
}

// runLastKops runs the kOps version that last updated the cluster. Creating a machine renders every group again, so any
// other version would undo that update.
func (e *Executor) runLastKops(ctx context.Context, w snapshot, logf func(string), args ...string) error {
	if why := problem.SurplusBlocker(w.Spec, w.Cloud); why != "" {
		return errors.New(why)
	}
	if k := e.lastKopsBinary(w); k != nil {
		return e.storeFailureOutput(ctx, k.Run(ctx, args, logf))
	}
	return fmt.Errorf("kOps %s last updated the cluster, and another version would configure new instances differently; "+
		"pass that binary with --kops, or with --kops-before if it is older than %s", w.Version, kops.MigrationRelease)
}

// lastKopsBinary returns the kOps that last updated the cluster, or nil if it is not available.
func (e *Executor) lastKopsBinary(w snapshot) *kopsbin.Kops {
	for _, k := range []*kopsbin.Kops{e.Kops, e.OldKops} {
		if k != nil && k.Version == w.Version {
			return k
		}
	}
	return nil
}

// controlPlaneAddresses returns the control plane's addresses as a pseudo load balancer, for clusters whose workers
// connect to the control plane directly.
func (w snapshot) controlPlaneAddresses() (cloud.LoadBalancer, bool) {
	lb := cloud.LoadBalancer{Name: "the control plane"}
	for _, g := range w.groups(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			lb.Addresses = append(lb.Addresses, i.Addr)
		}
	}
	slices.SortFunc(lb.Addresses, netip.Addr.Compare)
	return lb, len(lb.Addresses) > 0
}
