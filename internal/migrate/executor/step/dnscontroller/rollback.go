package dnscontroller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// A rollback replaces control-plane nodes without gossip by ones that gossip. dns-controller publishes only through the protokube on its
// own node, and each drain moves it to a node that has none yet. The first new node would then have no record of the API's name for its
// host-network pods, such as Cilium's. So dns-controller is pinned to a new node until the last old one is gone.

// needsPin reports whether a step replaces a multi-node control plane in a rollback to gossip.
// dns-controller must then be pinned to a new node, since it publishes only through its own node's protokube.
func (k Keeper) needsPin(w step.Snapshot, s plan.Planned) bool {
	return s.Reverts && s.ID.Replaces() == cluster.RoleControlPlane && k.env.Kube != nil && !w.Spec.UsesNoneDNS() && w.DesiredControlPlaneSize() > 1
}

func (k Keeper) pinChanges(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Change, error) {
	if !s.Reverts || w.DesiredControlPlaneSize() == 1 || k.env.Problem.From == cluster.None && k.env.Problem.To != cluster.Gossip {
		return nil, nil
	}
	return []reconcile.Change{step.NewChange(reconcile.Update, "Deployment", "kube-system/dns-controller", "a node selector, until the last node is replaced")}, nil
}

// pinningCloud places dns-controller after each termination of such a rollback.
type pinningCloud struct {
	roll.Cloud
	keeper Keeper
	run    replace.Run
}

// Terminate terminates an instance and, in a rollback to gossip, pins dns-controller to a node that gossips.
func (p pinningCloud) Terminate(ctx context.Context, i roll.Instance, log func(string)) error {
	if err := p.Cloud.Terminate(ctx, i, log); err != nil || !p.keeper.needsPin(p.run.Last(), p.run.Step) {
		return err
	}
	return p.keeper.place(ctx, p.run.Step, log)
}

// resumePinning pins dns-controller to a gossip node if an earlier process exited between a termination and the pin, or if
// [replace.Replacer.Recover] has replaced a node.
func (k Keeper) resumePinning(ctx context.Context, r replace.Run) error {
	if !r.Step.Reverts || r.Step.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	w, err := k.env.Observe(ctx)
	if err != nil {
		return err
	}
	stillThere := func(g cloud.Group) bool {
		return slices.ContainsFunc(k.env.InstancesToReplace(r.Step, g), func(i cloud.Instance) bool { return r.Journal.Terminating[i.ID] })
	}
	recovered := func(g cloud.Group) bool {
		return slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool { return !step.IsOutdated(i) && r.Journal.IsUnproven(i.ID) })
	}
	groups := w.GroupsOf(cluster.RoleControlPlane)
	if !k.needsPin(w, r.Step) || slices.ContainsFunc(groups, stillThere) || len(r.Journal.Terminating) == 0 && !slices.ContainsFunc(groups, recovered) {
		return nil
	}
	return k.place(ctx, r.Step, r.Log)
}

// thenUnpin ends the replacement of the control plane by removing a pin that an interrupted run has left.
func (k Keeper) thenUnpin(ctx context.Context, w step.Snapshot, s plan.Planned, actions []reconcile.Action) ([]reconcile.Action, error) {
	if len(actions) > 0 || !k.needsPin(w, s) {
		return actions, nil
	}
	if pinned, err := PinnedTo(ctx, k.env.Kube); err == nil && pinned != "" || w.IncludeDone {
		return []reconcile.Action{k.unpinAction(s)}, nil
	}
	return nil, nil
}

func (k Keeper) unpinAction(s plan.Planned) reconcile.Action {
	return reconcile.Action{
		ID: "dns-controller", What: "let dns-controller run on any control-plane node",
		Do: func(ctx context.Context, logf func(string)) error { return k.place(ctx, s, logf) },
		Gates: []reconcile.Gate{{Name: "dns-controller is not pinned to a node", Within: time.Minute, Every: k.env.Poll, Check: func(ctx context.Context) (journal.Verdict, string) {
			switch pinned, err := PinnedTo(ctx, k.env.Kube); {
			case err != nil:
				return reconcile.Undecided(err)
			case pinned != "":
				return journal.Fail, "it is pinned to " + pinned
			}
			return journal.Pass, "no node selector names a host"
		}}},
	}
}

// place waits until a control-plane node that gossips has registered, and pins dns-controller to it. Once all gossip it
// removes the pin.
func (k Keeper) place(ctx context.Context, s plan.Planned, logf func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, replace.ControlPlaneTimeout)
	defer cancel()
	return k.env.Await(ctx, "pin dns-controller to a control-plane node that uses gossip", logf, func(ctx context.Context) (string, error) {
		gossiping, oldLeft, err := k.restoredControlPlaneNodes(ctx, s)
		pinned, pinErr := PinnedTo(ctx, k.env.Kube)
		switch err = errors.Join(err, pinErr); {
		case err != nil:
			return "", err
		case !oldLeft && pinned != "":
			return "", Pin(ctx, k.env.Kube, "", logf)
		case !oldLeft || slices.Contains(gossiping, pinned):
			return "", nil
		case len(gossiping) == 0:
			return "no new control-plane node has registered", nil
		}
		return "", Pin(ctx, k.env.Kube, gossiping[0], logf)
	})
}

// restoredControlPlaneNodes returns the hostname labels of the control-plane nodes that step s does not replace, and whether others are left.
func (k Keeper) restoredControlPlaneNodes(ctx context.Context, s plan.Planned) (hostnames []string, oldLeft bool, err error) {
	w, err := k.env.Observe(ctx)
	if err != nil {
		return nil, false, err
	}
	nodes, err := k.env.ListNodes(ctx)
	if err != nil {
		return nil, false, err
	}
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			switch n := nodes.ForInstance(i); {
			case k.env.MustReplace(s, g, i):
				oldLeft = true
			case n != nil:
				hostnames = append(hostnames, cmp.Or(n.Labels[corev1.LabelHostname], n.Name))
			}
		}
	}
	return hostnames, oldLeft, nil
}
