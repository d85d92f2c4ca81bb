package karpenterexec

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// withEmptyGroupCanaries adds, before the roll, a canary for each Karpenter group that is scaled to zero. Otherwise an
// error in its EC2NodeClass would show only when pods need a node, perhaps when a rollback is no longer possible.
func (k adapter) withEmptyGroupCanaries(actions []reconcile.Action, groups []group, w step.Snapshot, s plan.Planned) []reconcile.Action {
	at := slices.IndexFunc(actions, func(a reconcile.Action) bool { return a.Roll != nil })
	if at < 0 {
		at = len(actions)
	}
	for _, g := range slices.Backward(groups) {
		s.ID = plan.StepID("karpenter-canary/" + g.Name)
		pool, ok := g.canaryPool()
		_, launched := g.Claim(karpenter.CanaryName(g.Name))
		if ok && !s.Reverts && (launched || w.IncludeDone || len(g.Living()) == 0 && !k.env.IsDoneInThisProcess(s.ID)) {
			actions = slices.Insert(actions, at, k.emptyGroupCanary(g.Name, pool, s))
		}
	}
	return actions
}

// canaryPool returns the NodePool for a canary: the operator's own, or else kOps's. A static one would delete it as surplus.
func (g group) canaryPool() (pool karpenter.NodePool, ok bool) {
	for _, p := range g.Pools {
		if !p.Static() && (!ok || pool.Generated()) {
			pool, ok = p, true
		}
	}
	return pool, ok
}

// emptyGroupCanary launches one node, waits until it is available, and deletes it. canary has the ID of the action.
func (k adapter) emptyGroupCanary(group string, pool karpenter.NodePool, canary plan.Planned) reconcile.Action {
	name := karpenter.CanaryName(group)
	return reconcile.Action{
		ID: string(canary.ID), Group: group, Timeout: k.env.JoinWithin + k.replacer.MinReady + 2*step.RequestTimeout,
		What: fmt.Sprintf("launch a canary in the empty instance group %s from NodePool %s, and delete it once it has joined", group, pool.Name),
		Do: func(ctx context.Context, logf func(string)) error {
			if err := k.createClaim(ctx, pool.Canary(group)); err != nil {
				return err
			}
			logf("created NodeClaim " + name)
			if err := k.awaitCanary(ctx, name, logf); err != nil {
				return err
			}
			return k.env.MarkDoneOnSuccess(canary, k.delete(ctx, karpenter.NodeClaimsPath, name))
		},
		Abort: func(ctx context.Context) (string, error) {
			return "deleted NodeClaim " + name, k.delete(ctx, karpenter.NodeClaimsPath, name)
		},
	}
}

// awaitCanary waits until the node of a NodeClaim has passed validation for MinReady.
func (k adapter) awaitCanary(ctx context.Context, name string, logf func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, k.env.JoinWithin+k.replacer.MinReady)
	defer cancel()
	var healthySince time.Time
	return k.env.Await(ctx, "wait for the node of NodeClaim "+name, logf, func(ctx context.Context) (string, error) {
		node, problem, err := k.canaryNode(ctx, name)
		switch {
		case err != nil || problem != "":
			healthySince = time.Time{}
			return problem, err
		case healthySince.IsZero():
			healthySince = time.Now()
		}
		if time.Since(healthySince) < k.replacer.MinReady {
			return fmt.Sprintf("node %s has been healthy for less than %s", node, humanize.Duration(k.replacer.MinReady)), nil
		}
		logf("node " + node + " has joined and passes validation")
		return "", nil
	})
}

// canaryNode returns the Node of a NodeClaim, or why it does not pass validation.
func (k adapter) canaryNode(ctx context.Context, name string) (node, problem string, err error) {
	var claim karpenter.NodeClaim
	if err := k.get(ctx, karpenter.NodeClaimsPath+"/"+name, &claim); err != nil {
		return "", "", fmt.Errorf("%w; see %s", err, k.env.Shell.Kubectl("-n kube-system logs deployment/karpenter"))
	}
	observed, err := k.replacer.Observe(ctx)
	if err != nil {
		return "", "", err
	}
	for _, g := range observed.Groups {
		at := slices.IndexFunc(g.Instances, func(i roll.Instance) bool { return i.ID == claim.Instance() })
		switch {
		case at < 0:
		case g.Instances[at].Node == nil:
			return "", "instance " + claim.Instance() + " has not registered as a Node", nil
		case g.Instances[at].Node.Problem != "":
			return "", "node " + g.Instances[at].Node.Name + " " + g.Instances[at].Node.Problem, nil
		default:
			return g.Instances[at].Node.Name, "", nil
		}
	}
	return "", "Karpenter has launched no instance; see " + k.env.Shell.Kubectl("describe nodeclaim %s", name).String(), nil
}
