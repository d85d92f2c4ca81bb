package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// restoreClassic returns the action that takes the edits of make-balancer back.
func (b balancer) restoreClassic(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if left, err := pendingEdits(ctx, b.env, w, s.ID); err != nil || len(left) == 0 && !w.IncludeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "spec", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error { return EditSpec(ctx, b.env, s.ID, logf) },
		Gates: []reconcile.Gate{b.env.BoolGate("spec.api.loadBalancer.class is Classic", time.Minute, func(w step.Snapshot) (bool, string) {
			return w.Spec.HasClassicClass(), "read from the state store"
		})},
	}}, nil
}

// detach returns the action that takes the NLB out of service. An observation then no longer has it.
func (b balancer) detach(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	lb, attached := w.Balancer()
	if !attached && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "detach", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			if err := b.env.RequireUnused(ctx, logf, step.WorkerAccess); err != nil {
				return err
			}
			if result := b.classicServesGate().Await(ctx); result.Verdict != journal.Pass {
				return errors.New("the NLB stays, because the Classic Load Balancer does not serve the API: " + result.Reason)
			}
			if err := MoveRequests(ctx, b.env, s, logf); err != nil {
				return err
			}
			logf("detaching the target groups of " + lb.Name)
			if err := b.env.Infrastructure.DetachBalancer(ctx, lb.ID); err != nil {
				return err
			}
			return checkAPIWithout(ctx, b.env, lb, logf)
		},
		Gates: []reconcile.Gate{b.env.BoolGate("no Auto Scaling group is attached to the NLB", 10*time.Minute, func(w step.Snapshot) (bool, string) {
			if _, attached := w.Balancer(); attached {
				return false, "its targets are still draining"
			}
			return true, "only the Classic Load Balancer serves the API"
		})},
	}}, nil
}

func (b balancer) detachChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return lists.Map(w.GroupsOf(cluster.RoleControlPlane), func(g cloud.Group) reconcile.Change {
		return step.NewChange(reconcile.Update, "Auto Scaling group", g.ID, "detach the NLB's target groups")
	}), nil
}

// deleteNew returns the action that deletes the NLB once it is detached.
func (b balancer) deleteNew(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	const what = "delete the NLB"
	return b.removal(w, s, "delete", what, func(ctx context.Context, logf func(string)) error {
		want, before, err := b.readBefore(ctx, w, plan.StepID.CreatesLoadBalancer)
		if err == nil {
			err = b.env.Infrastructure.DeleteNewBalancer(ctx, want, before)
		}
		return b.leaveIfDenied(err, "the NLB, which has no targets, and which the next migration uses again", logf)
	}), nil
}

func (b balancer) deleteNewChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return []reconcile.Change{step.NewChange(reconcile.Delete, "load balancer", b.name(w), "the NLB, with its target groups and security group rules")}, nil
}

// unexpose returns the action that undoes the step expose.
func (b balancer) unexpose(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	lb, exists := w.Balancer()
	if !exists {
		return nil, nil
	}
	return b.removal(w, s, "unexpose", s.Title, func(ctx context.Context, logf func(string)) error {
		if err := b.env.RequireUnused(ctx, logf, step.WorkerAccess); err != nil {
			return err
		}
		want, before, err := b.readBefore(ctx, w, plan.StepID.Exposes)
		if err == nil {
			err = b.env.Infrastructure.Unexpose(ctx, want, before)
		}
		if err == nil && before.CrossZone == nil { // balancer.json need not have it
			logf("cross-zone load balancing of " + lb.Name + " is left as it is, because the run has no record of its earlier setting")
		}

		left := "what the run has added to " + lb.Name + " for workers"
		if l, listens := lb.Listener(kops.ControllerPort); listens {
			left += ". It does no harm while cross-zone load balancing is on. Your next update turns that off, so first delete the listener: " +
				b.env.Shell.AWS("elbv2 delete-listener --listener-arn %s", l.ID).String()
		}
		return b.leaveIfDenied(err, left, logf)
	}), nil
}

func (b balancer) unexposeChanges(_ context.Context, w step.Snapshot, _ plan.Planned) (all []reconcile.Change, _ error) {
	lb, _ := w.Balancer()
	for _, port := range []int{kops.ControllerPort, kops.CiliumEtcdPort} {
		if _, listens := lb.Listener(port); listens {
			all = append(all, step.NewChange(reconcile.Delete, "listener", fmt.Sprintf("%s:%d", b.name(w), port), "with its target group and security group rules"))
		}
	}
	return append(all, step.NewChange(reconcile.Update, "load balancer", b.name(w), "set cross-zone load balancing as it was")), nil
}

// removal returns an action that each process runs once, since an observation does not show all that it removes.
func (b balancer) removal(w step.Snapshot, s plan.Planned, id, what string, remove func(context.Context, func(string)) error) []reconcile.Action {
	if b.env.IsDoneInThisProcess(s.ID) && !w.IncludeDone {
		return nil
	}
	return []reconcile.Action{{ID: id, What: what, Do: func(ctx context.Context, logf func(string)) error {
		return b.env.MarkDoneOnSuccess(s, remove(ctx, logf))
	}}}
}

// leaveIfDenied lets a rollback end although it lacks a permission. left describes what it then leaves behind.
func (b balancer) leaveIfDenied(err error, left string, logf func(string)) error {
	if !errors.Is(err, cloud.ErrDenied) {
		return err
	}

	policy := shell.Command("muster iam operator-policy --changes --name %s", b.env.Problem.Cluster)
	if state := b.env.Store.URL(); strings.HasPrefix(state, "s3://") {
		policy = policy.Flag("--state", state)
	}
	logf("could not " + humanize.Line(err.Error()) + "; to print the AWS permissions that a rollback needs, run: " + policy.String())
	b.env.AddLeftover(left)
	return nil
}
