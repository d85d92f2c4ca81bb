package loadbalancer

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// createOnAWS returns a manual action: the API's first load balancer costs money and changes the network, so the operator
// creates it with kOps.
func (b balancer) createOnAWS(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	made := func(w step.Snapshot) (bool, string) {
		lb, ok := w.Balancer()
		if !ok {
			return false, noBalancer + "; " + b.creationInstructions(w.Spec)
		}
		return servesAPI(w, lb)
	}
	if ok, _ := made(w); ok && !w.IncludeDone {
		return nil, nil
	}
	a := b.env.ManualAction("balancer", s.Title, nlbServes, made)
	a.Do = func(ctx context.Context, logf func(string)) error { return b.awaitHealthy(ctx, made, logf) }
	return []reconcile.Action{a}, nil
}

const nlbServes = "every control-plane node is a healthy target of the NLB on port 443"

// servesAPI reports whether a load balancer sends to every control-plane node.
func servesAPI(w step.Snapshot, lb cloud.LoadBalancer) (ok bool, why string) {
	l, _ := lb.Listener(kops.APIPort)
	want := w.ControlPlaneSize()
	return l.Healthy() >= want, fmt.Sprintf("%d of %d control-plane nodes are healthy on port 443 of %s", l.Healthy(), want, lb.Name)
}

func (b balancer) creationInstructions(c *cluster.Cluster) string {
	if b.env.ViaTerraform() {
		return "create it with the commands of this step, which a dry run lists: " + b.env.Shell.Muster("reconcile cluster").String()
	}
	t := b.env.ShellWithPreviousKops()
	t.LifecycleOverrides = kops.ProtectData(t.LifecycleOverrides)
	edit := t.Kops("edit cluster").Add("%s", c.BalancerEdit())
	run := "with the kOps version that last updated the cluster, run: " + shell.Chain(edit, t.KopsUpdate().Add("--create-kube-config=false --yes")).String()
	return strings.Join(append(c.BalancerCaveats(b.env.Problem.From, true), run), "; ")
}

// balancerTimeout is how long a new load balancer may take until every target is healthy: two minutes to be provisioned, then health
// checks.
const balancerTimeout = 10 * time.Minute

// awaitHealthy waits until an existing load balancer has healthy targets. A missing load balancer and a timeout
// are left for the action's gate to report.
func (b balancer) awaitHealthy(ctx context.Context, made func(step.Snapshot) (bool, string), logf func(string)) error {
	waiting, cancel := context.WithTimeout(ctx, balancerTimeout)
	defer cancel()
	err := b.env.Await(waiting, "wait for the load balancer", logf, func(ctx context.Context) (string, error) {
		w, err := b.env.Observe(ctx)
		if err != nil {
			return "", err
		}
		ok, pending := made(w)
		if _, there := w.Balancer(); ok || !there {
			return "", nil
		}
		return pending, nil
	})
	if ctx.Err() != nil {
		return err
	}
	return nil
}

// createOnOtherClouds returns a manual action: the operator adds a load balancer to the spec and creates it with kOps.
func (b balancer) createOnOtherClouds(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	serves := func(w step.Snapshot) (bool, string) {
		_, made := w.Cloud.APIBalancer()
		if v, _ := b.env.InAllStates(w, func(s plan.State) bool { return s.NLBExists && s.NLBServesAPI }); v != journal.Pass || !made {
			return false, "no load balancer serves the API yet; " + strings.Join(b.env.Problem.Commands(s.ID, plan.Workspace{}), "; ")
		}
		return true, "kOps can write its addresses into the workers' configuration"
	}
	if ok, _ := serves(w); ok && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{b.env.ManualAction("balancer", s.Title, "a load balancer serves the API", serves)}, nil
}

func (b balancer) creationChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return []reconcile.Change{step.NewChange(reconcile.Create, "load balancer", b.name(w), "you create it")}, nil
}
