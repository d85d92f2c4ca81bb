package floatingip

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// rollBack returns the action that ends a rollback: it deletes the DaemonSet, the EndpointSlice Role and the
// IAM policy. A floating IP stays on its node until that is terminated, and stays reserved: a kubeconfig or a pod's
// hosts file may still have it.
func (f manager) rollBack(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if left, err := f.describeLeftover(ctx, w); err != nil || left == "" && !w.IncludeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "unhold", What: fmt.Sprintf("delete DaemonSet %s, Role and RoleBinding %s, and IAM policy %s", daemonSetName, endpointSliceRoleName, f.policyName()),
		Do: func(ctx context.Context, logf func(string)) error {
			waiting, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			if err := f.env.Await(waiting, "wait until no worker needs a floating IP", logf, f.whyNeeded); err != nil {
				return err
			}
			return f.deleteResources(ctx, w, logf)
		},
		Gates: []reconcile.Gate{f.env.VerdictGate("the DaemonSet and the IAM policy for floating IPs are deleted", time.Minute, f.checkResourcesDeleted)},
	}}, nil
}

// whyNeeded describes what may still depend on the floating IPs alone, or returns "" if nothing does.
func (f manager) whyNeeded(ctx context.Context) (string, error) {
	w, err := f.env.Observe(ctx)
	if err != nil {
		return "", err
	}
	if at := slices.IndexFunc(w.Spec.Groups, func(g cluster.Group) bool { return g.Listed }); at >= 0 {
		return "the spec of " + w.Spec.Groups[at].Name + " still lists the floating IPs", nil
	}
	for _, g := range w.GroupsOf(cluster.RoleNode) {
		if b := g.Template.Boot; b == nil || b.Listed {
			return "the launch template of " + g.Name + " may still use the floating IPs", nil
		}
		for _, i := range append(g.Living(), g.Warm()...) {
			if step.IsOutdated(i) && (i.Boot == nil || i.Boot.Listed) {
				return i.ID + " may still use the floating IPs", nil
			}
		}
	}
	// The gossip mesh keeps the floating IPs until dns-controller overwrites the record. Its record has all of a node's
	// addresses, including a floating IP.
	var own []netip.Addr
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			own = append(own, i.Addr)
		}
	}
	if f.config.Mesh == nil || len(own) == 0 {
		return "cannot connect to the cluster's gossip mesh", nil
	}
	if v, why := f.config.Mesh.Includes(ctx, f.gossipNames(), own); v != journal.Pass {
		return fmt.Sprintf("dns-controller has not published the control plane's own addresses, %v: %s", own, why), nil
	}
	return "", nil
}

// deleteResources deletes the IAM policy last: while that exists, a later run knows that something may be
// left.
func (f manager) deleteResources(ctx context.Context, w step.Snapshot, logf func(string)) error {
	err := f.env.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Delete(ctx, daemonSetName, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete DaemonSet %s: %w", daemonSetName, err)
	}
	if err := f.deleteEndpointSliceRBAC(ctx, logf); err != nil {
		return err
	}
	if err := f.endpoints.Forget(ctx); err != nil { // another plan must probe its own floating IPs
		return err
	}
	for _, role := range f.rolesWithPolicy(w.Cloud) {
		logf("deleting the policy " + f.policyName() + " from IAM role " + role)
		if err := f.env.Infrastructure.DeletePolicy(ctx, role, f.policyName()); err != nil {
			return err
		}
	}
	return nil
}

func (f manager) rolesWithPolicy(o *cloud.Observation) (names []string) {
	for _, r := range o.Roles {
		if r.Policies[f.policyName()] != "" {
			names = append(names, r.Name)
		}
	}
	return names
}

// describeLeftover names the IAM policy or the DaemonSet if it still exists, or returns "".
func (f manager) describeLeftover(ctx context.Context, w step.Snapshot) (string, error) {
	if roles := f.rolesWithPolicy(w.Cloud); len(roles) > 0 {
		return "IAM role " + roles[0] + " still has the policy " + f.policyName(), nil
	}
	if there, err := f.hasDaemonSet(ctx); err != nil || !there {
		return "", err
	}
	return "DaemonSet " + daemonSetName + " still exists", nil
}

func (f manager) checkResourcesDeleted(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
	switch left, err := f.describeLeftover(ctx, w); {
	case err != nil:
		return reconcile.Undecided(err)
	case left != "":
		return journal.Fail, left
	}
	return journal.Pass, "found neither DaemonSet " + daemonSetName + " nor the policy " + f.policyName()
}
