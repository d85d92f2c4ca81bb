package bykops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/reconcile/bykops/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// A rollback replaces control-plane nodes without gossip by ones that gossip. dns-controller publishes only through the protokube on its
// own node, and each drain moves it to a node that has none yet. The first new node would then have no record of the API's name for its
// host-network pods, such as Cilium's. So dns-controller is pinned to a new node until the last old one is gone.

// pinsDNSController reports whether a step is such a rollback. The replacement of a single node needs no pin.
func (e *Executor) pinsDNSController(w world, s plan.Planned) bool {
	return s.Back && s.ID == plan.StepRollControlPlane && e.Kube != nil && !w.Spec.UsesNoneDNS() && w.size(cluster.RoleControlPlane) > 1
}

// withPinnedDNSController adds the pin to the replacement of the control plane.
func (e *Executor) withPinnedDNSController(roll layout) layout {
	return func(ctx context.Context, w world, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := roll(ctx, w, s)
		if err != nil || !e.pinsDNSController(w, s) {
			return actions, err
		}
		for i := range actions {
			if a, do := &actions[i], actions[i].Do; do != nil {
				a.Limit = max(a.Limit, reconcile.DefaultLimit) + controlPlaneTimeout
				a.Do = func(ctx context.Context, say func(string)) error {
					if err := do(ctx, say); err != nil {
						return err
					}
					return e.placeDNSController(ctx, say)
				}
			}
		}
		// An interrupted run may have left it pinned.
		if pinned, err := dnscontroller.PinnedTo(ctx, e.Kube); len(actions) == 0 && (err == nil && pinned != "" || w.begun) {
			actions = append(actions, e.unpinDNSController())
		}
		return actions, nil
	}
}

func (e *Executor) unpinDNSController() reconcile.Action {
	return reconcile.Action{
		ID: "dns-controller", What: "let dns-controller run on any control-plane node", Do: e.placeDNSController,
		Gates: []reconcile.Gate{{Name: "dns-controller is not pinned", Within: time.Minute, Every: e.Poll, Check: func(ctx context.Context) (report.Verdict, string) {
			switch pinned, err := dnscontroller.PinnedTo(ctx, e.Kube); {
			case err != nil:
				return report.Unknown, err.Error()
			case pinned != "":
				return report.Fail, "it is pinned to " + pinned
			}
			return report.Pass, "its pod has no node selector"
		}}},
	}
}

// placeDNSController waits until a control-plane node that gossips has registered, and pins dns-controller to it. Once all gossip it
// removes the pin.
func (e *Executor) placeDNSController(ctx context.Context, say func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, controlPlaneTimeout)
	defer cancel()
	return e.wait(ctx, "move dns-controller to a control-plane node that gossips", func(ctx context.Context) (string, error) {
		gossiping, oldLeft, err := e.restoredControlPlaneNodes(ctx)
		pinned, pinErr := dnscontroller.PinnedTo(ctx, e.Kube)
		switch err = errors.Join(err, pinErr); {
		case err != nil:
			return "", err
		case !oldLeft && pinned != "":
			return "", dnscontroller.Pin(ctx, e.Kube, "", say)
		case !oldLeft || slices.Contains(gossiping, pinned):
			return "", nil
		case len(gossiping) == 0:
			return "no new control-plane node has registered", nil
		}
		return "", dnscontroller.Pin(ctx, e.Kube, gossiping[0], say)
	})
}

// restoredControlPlaneNodes returns the hostname labels of the control-plane nodes that are up to date, and whether others are left.
func (e *Executor) restoredControlPlaneNodes(ctx context.Context) (hostnames []string, oldLeft bool, err error) {
	seen, _, err := e.observe(ctx)
	if err != nil {
		return nil, false, err
	}
	for _, g := range (world{Cluster: seen}).groups(cluster.RoleControlPlane) {
		members, err := e.members(ctx, g)
		if err != nil {
			return nil, false, err
		}
		for _, m := range members {
			switch {
			case isOutdated(m.Instance):
				oldLeft = true
			case m.node != nil:
				hostnames = append(hostnames, cmp.Or(m.node.Labels[corev1.LabelHostname], m.node.Name))
			}
		}
	}
	return hostnames, oldLeft, nil
}
