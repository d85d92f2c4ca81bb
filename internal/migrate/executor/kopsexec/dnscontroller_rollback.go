package kopsexec

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll"
)

// A rollback replaces control-plane nodes without gossip by ones that gossip. dns-controller publishes only through the protokube on its
// own node, and each drain moves it to a node that has none yet. The first new node would then have no record of the API's name for its
// host-network pods, such as Cilium's. So dns-controller is pinned to a new node until the last old one is gone.

// needsDNSControllerPin reports whether a step replaces a multi-node control plane in a rollback to gossip.
// dns-controller must then be pinned to a new node, since it publishes only through its own node's protokube.
func (e *Executor) needsDNSControllerPin(w snapshot, s plan.Planned) bool {
	return s.Reverts && s.ID.Replaces() == cluster.RoleControlPlane && e.Kube != nil && !w.Spec.UsesNoneDNS() && w.desiredControlPlaneNodeCount() > 1
}

// pinningCloud places dns-controller after each termination of such a rollback.
type pinningCloud struct {
	roll.Cloud
	cluster *rollCluster
}

// Terminate terminates an instance and, in a rollback to gossip, pins dns-controller to a node that gossips.
func (p pinningCloud) Terminate(ctx context.Context, i roll.Instance, log func(string)) error {
	if err := p.Cloud.Terminate(ctx, i, log); err != nil || !p.cluster.needsDNSControllerPin(*p.cluster.last.Load(), p.cluster.step) {
		return err
	}
	return p.cluster.placeDNSController(ctx, log)
}

// resumePinning pins dns-controller to a gossip node if an earlier process exited between a termination and the pin, or if
// [Executor.Recover] has replaced a node.
func (r *roller) resumePinning(ctx context.Context) error {
	if !r.step.Reverts || !r.ControlPlane {
		return nil
	}
	w, err := r.e.observe(ctx)
	if err != nil {
		return err
	}
	stillThere := func(g cloud.Group) bool {
		return slices.ContainsFunc(r.e.outdatedInstances(g), func(i cloud.Instance) bool { return r.Journal.Terminating[i.ID] })
	}
	recovered := func(g cloud.Group) bool {
		return slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool { return !isOutdated(i) && r.Journal.IsUnproven(i.ID) })
	}
	groups := w.groups(cluster.RoleControlPlane)
	if !r.e.needsDNSControllerPin(w, r.step) || slices.ContainsFunc(groups, stillThere) || len(r.Journal.Terminating) == 0 && !slices.ContainsFunc(groups, recovered) {
		return nil
	}
	return r.e.placeDNSController(ctx, r.Supervisor.Log)
}

// thenUnpinDNSController ends the replacement of the control plane by removing a pin that an interrupted run has left.
func (e *Executor) thenUnpinDNSController(replace actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := replace(ctx, w, s)
		if err != nil || len(actions) > 0 || !e.needsDNSControllerPin(w, s) {
			return actions, err
		}
		if pinned, err := dnscontroller.PinnedTo(ctx, e.Kube); err == nil && pinned != "" || w.includeDone {
			return []reconcile.Action{e.unpinDNSControllerAction()}, nil
		}
		return nil, nil
	}
}

func (e *Executor) unpinDNSControllerAction() reconcile.Action {
	return reconcile.Action{
		ID: "dns-controller", What: "let dns-controller run on any control-plane node", Do: e.placeDNSController,
		Gates: []reconcile.Gate{{Name: "dns-controller is not pinned to a node", Within: time.Minute, Every: e.Poll, Check: func(ctx context.Context) (journal.Verdict, string) {
			switch pinned, err := dnscontroller.PinnedTo(ctx, e.Kube); {
			case err != nil:
				return journal.Unknown, err.Error()
			case pinned != "":
				return journal.Fail, "it is pinned to " + pinned
			}
			return journal.Pass, "no node selector names a host"
		}}},
	}
}

// placeDNSController waits until a control-plane node that gossips has registered, and pins dns-controller to it. Once all gossip it
// removes the pin.
func (e *Executor) placeDNSController(ctx context.Context, logf func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, controlPlaneTimeout)
	defer cancel()
	return e.pollUntilDone(ctx, "pin dns-controller to a control-plane node that uses gossip", func(ctx context.Context) (string, error) {
		gossiping, oldLeft, err := e.restoredControlPlaneNodes(ctx)
		pinned, pinErr := dnscontroller.PinnedTo(ctx, e.Kube)
		switch err = errors.Join(err, pinErr); {
		case err != nil:
			return "", err
		case !oldLeft && pinned != "":
			return "", dnscontroller.Pin(ctx, e.Kube, "", logf)
		case !oldLeft || slices.Contains(gossiping, pinned):
			return "", nil
		case len(gossiping) == 0:
			return "no new control-plane node has registered", nil
		}
		return "", dnscontroller.Pin(ctx, e.Kube, gossiping[0], logf)
	})
}

// restoredControlPlaneNodes returns the hostname labels of the control-plane nodes that are up to date, and whether others are left.
func (e *Executor) restoredControlPlaneNodes(ctx context.Context) (hostnames []string, oldLeft bool, err error) {
	w, err := e.observe(ctx)
	if err != nil {
		return nil, false, err
	}
	nodes, err := e.listNodes(ctx)
	if err != nil {
		return nil, false, err
	}
	for _, g := range w.groups(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			switch n := nodes.forInstance(i); {
			case isOutdated(i):
				oldLeft = true
			case n != nil:
				hostnames = append(hostnames, cmp.Or(n.Labels[corev1.LabelHostname], n.Name))
			}
		}
	}
	return hostnames, oldLeft, nil
}
