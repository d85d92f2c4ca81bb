package kopsexec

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
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// rollBackFloatingIPs returns the action that ends a rollback: it deletes the DaemonSet, the EndpointSlice Role and the
// IAM policy. A floating IP stays on its node until that is terminated, and stays reserved: a kubeconfig or a pod's
// hosts file may still have it.
func (e *Executor) rollBackFloatingIPs(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if left, err := e.describeFloatingIPLeftover(ctx, w); err != nil || left == "" && !w.includeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "unhold", What: fmt.Sprintf("delete DaemonSet %s, Role and RoleBinding %s, and IAM policy %s", floatingIPDaemonSetName, endpointSliceRoleName, e.floatingIPIAMPolicyName()),
		Do: func(ctx context.Context, logf func(string)) error {
			waiting, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			if err := e.pollUntilDone(waiting, "wait until no worker needs a floating IP", e.whyFloatingIPsNeeded); err != nil {
				return err
			}
			return e.deleteFloatingIPResources(ctx, w, logf)
		},
		Gates: []reconcile.Gate{e.verdictGate("the DaemonSet and the IAM policy for floating IPs are deleted", time.Minute, e.checkFloatingIPResourcesDeleted)},
	}}, nil
}

// whyFloatingIPsNeeded describes what may still depend on the floating IPs alone, or returns "" if nothing does.
func (e *Executor) whyFloatingIPsNeeded(ctx context.Context) (string, error) {
	w, err := e.observe(ctx)
	if err != nil {
		return "", err
	}
	if at := slices.IndexFunc(w.Spec.Groups, func(g cluster.Group) bool { return g.Listed }); at >= 0 {
		return "the spec of " + w.Spec.Groups[at].Name + " still lists the floating IPs", nil
	}
	for _, g := range w.groups(cluster.RoleNode) {
		if b := g.Template.Boot; b == nil || b.Listed {
			return "the launch template of " + g.Name + " may still use the floating IPs", nil
		}
		for _, i := range append(g.Living(), g.Warm()...) {
			if isOutdated(i) && (i.Boot == nil || i.Boot.Listed) {
				return i.ID + " may still use the floating IPs", nil
			}
		}
	}
	// The gossip mesh keeps the floating IPs until dns-controller overwrites the record. Its record has all of a node's
	// addresses, including a floating IP.
	var own []netip.Addr
	for _, g := range w.groups(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			own = append(own, i.Addr)
		}
	}
	if e.Mesh == nil || len(own) == 0 {
		return "cannot connect to the cluster's gossip mesh", nil
	}
	if v, why := e.Mesh.Includes(ctx, e.gossipNames(), own); v != journal.Pass {
		return fmt.Sprintf("dns-controller has not published the control plane's own addresses, %v: %s", own, why), nil
	}
	return "", nil
}

// deleteFloatingIPResources deletes the IAM policy last: while that exists, a later run knows that something may be
// left.
func (e *Executor) deleteFloatingIPResources(ctx context.Context, w snapshot, logf func(string)) error {
	err := e.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).Delete(ctx, floatingIPDaemonSetName, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete DaemonSet %s: %w", floatingIPDaemonSetName, err)
	}
	if err := e.deleteEndpointSliceRBAC(ctx, logf); err != nil {
		return err
	}
	if err := e.writeJSONToStateStore(ctx, e.verifiedEndpointsStoreKey(), probeRecord{}); err != nil { // another plan must probe its own floating IPs
		return err
	}
	for _, role := range e.rolesWithFloatingIPPolicy(w.Cloud) {
		logf("deleting the policy " + e.floatingIPIAMPolicyName() + " from IAM role " + role)
		if err := e.Infrastructure.DeletePolicy(ctx, role, e.floatingIPIAMPolicyName()); err != nil {
			return err
		}
	}
	return nil
}

func (e *Executor) rolesWithFloatingIPPolicy(o *cloud.Observation) (names []string) {
	for _, r := range o.Roles {
		if r.Policies[e.floatingIPIAMPolicyName()] != "" {
			names = append(names, r.Name)
		}
	}
	return names
}

// describeFloatingIPLeftover names the IAM policy or the DaemonSet if it still exists, or returns "".
func (e *Executor) describeFloatingIPLeftover(ctx context.Context, w snapshot) (string, error) {
	if roles := e.rolesWithFloatingIPPolicy(w.Cloud); len(roles) > 0 {
		return "IAM role " + roles[0] + " still has the policy " + e.floatingIPIAMPolicyName(), nil
	}
	if there, err := e.hasFloatingIPDaemonSet(ctx); err != nil || !there {
		return "", err
	}
	return "DaemonSet " + floatingIPDaemonSetName + " still exists", nil
}

func (e *Executor) checkFloatingIPResourcesDeleted(ctx context.Context, w snapshot) (journal.Verdict, string) {
	switch left, err := e.describeFloatingIPLeftover(ctx, w); {
	case err != nil:
		return journal.Unknown, err.Error()
	case left != "":
		return journal.Fail, left
	}
	return journal.Pass, "found neither DaemonSet " + floatingIPDaemonSetName + " nor the policy " + e.floatingIPIAMPolicyName()
}
