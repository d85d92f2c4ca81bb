package loadbalancer

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// createBesideClassic returns the action in which the kOps that last updated the cluster creates the NLB. Any other version would also
// change the workers. Without that binary, the step waits for it, or for the operator to have done the same.
func (b balancer) createBesideClassic(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	u := kopsupdate.Update{Update: b.env.Problem.BalancerUpdate(), Env: b.env, Kops: b.env.LastKops(w)}
	if done, _ := hasWorkingNLB(w); done && (u.Kops == nil || b.env.IsDoneInThisProcess(s.ID)) && !w.IncludeDone {
		return nil, nil
	}
	if u.Kops == nil {
		what := fmt.Sprintf("pass kOps %s with --kops-before, so that Muster can %s", w.Version, s.Title)
		a := b.env.ManualAction("balancer", what, nlbServes, hasWorkingNLB)
		a.NeedsRestart = true
		return []reconcile.Action{a}, nil
	}
	return []reconcile.Action{{
		ID: "balancer", What: s.Title, Commands: []string{u.Kops.Command(u.Args()).String()}, Timeout: step.UpdateTimeout,
		Do: func(ctx context.Context, logf func(string)) error {
			if err := EditSpec(ctx, b.env, s.ID, logf); err != nil {
				return err
			}
			if err := u.Run(ctx, logf); err != nil {
				return err
			}
			return b.env.MarkDoneOnSuccess(s, b.completeLimitedUpdate(ctx, u))
		},
		Gates: []reconcile.Gate{b.env.BoolGate(nlbServes, balancerTimeout, hasWorkingNLB), b.classicServesGate(), b.env.NewNodesJoinGate()},
	}}, nil
}

func hasWorkingNLB(w step.Snapshot) (bool, string) {
	lb, exists := w.Balancer()
	switch {
	case w.Spec.HasClassicClass():
		return false, "the spec has the class Classic"
	case !exists:
		return false, noBalancer
	}
	return servesAPI(w, lb)
}

// completeLimitedUpdate adds the security group rules of the ports for workers. kOps 1.36 creates their listeners at once, and a limited
// update skips all rules.
func (b balancer) completeLimitedUpdate(ctx context.Context, u kopsupdate.Update) error {
	if !u.LeavesOutWorkers() {
		return nil
	}
	w, err := b.env.ObserveCloud(ctx)
	if err != nil {
		return err
	}
	lb, _ := w.Balancer()
	if _, exposed := lb.Listener(kops.ControllerPort); !exposed {
		return nil
	}
	want, err := step.ExposureOf(w.Manifest, lb.ID)
	if err != nil {
		return err
	}
	return b.env.Infrastructure.Expose(ctx, want)
}

// classicServesGate returns the check that the API's old address works.
func (b balancer) classicServesGate() reconcile.Gate {
	return b.env.BoolGate("every control-plane node is a healthy target of the Classic Load Balancer", 5*time.Minute, func(w step.Snapshot) (ok bool, why string) {
		why = "AWS lists no Classic Load Balancer of the API"
		for _, lb := range w.Cloud.ClassicBalancers() {
			if ok, why = servesAPI(w, lb); ok {
				break
			}
		}
		return ok, why
	})
}

func (b balancer) besideClassicChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	all := []reconcile.Change{
		step.NewChange(reconcile.Create, "load balancer", b.name(w), "an NLB with the Classic Load Balancer's subnets and security groups"),
		step.NewChange(reconcile.Create, "target group", kops.AWSName("tcp", b.env.Problem.Cluster), "TCP 443 on the control-plane nodes"),
	}
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		all = append(all, step.NewChange(reconcile.Update, "Auto Scaling group", g.ID, "attach the NLB, and keep the Classic Load Balancer"))
		if !b.env.ViaTerraform() {
			all = append(all, step.NewChange(reconcile.Update, "launch template", g.ID, "both load balancers' names for the certificate"))
		}
	}
	return all, nil
}
