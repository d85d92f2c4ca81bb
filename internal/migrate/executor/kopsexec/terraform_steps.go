package kopsexec

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// applyTimeout bounds a step from generating to the end of its apply.
const applyTimeout = time.Hour

// waitedForOperator is the ID of the action that a run without --terraform leaves open in the journal.
const waitedForOperator = "by-hand"

// viaTerraform returns a step that runs apply, and has the checks of its counterpart via kOps.
//
// The cluster's state does not show that the step is done, since an apply may have failed halfway. A process that has
// not applied the step itself plans it again.
func (e *Executor) viaTerraform(viaKops actionsFunc, apply func(context.Context, plan.Planned, func(string)) error) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		if e.isStepDoneInThisProcess(s.ID) && !w.includeDone {
			return nil, nil
		}
		w.includeDone = true
		checked, err := viaKops(ctx, w, s)
		if err != nil {
			return nil, err
		}
		return []reconcile.Action{{
			ID: "terraform", What: s.Title, Commands: e.terraformCommands(s), Timeout: applyTimeout, Gates: checked[0].Gates,
			Do: func(ctx context.Context, log func(string)) error {
				return e.markDoneOnSuccess(s, apply(ctx, s, log))
			},
		}}, nil
	}
}

var _ reconcile.PartialApplier = (*Executor)(nil)

// terraformCommands returns what a step runs, for a dry run.
func (e *Executor) terraformCommands(s plan.Planned) []string {
	k, args, missing := e.generator(s)
	generate := k.Command(args)
	if errors.Is(missing, errNoOldKops) {
		generate = e.oldKopsCommand(args)
	}
	return []string{
		generate,
		e.Terraform.Binary.Command("plan", "-out=SAVED") + "   # limited to this step's resources",
		e.Terraform.Binary.Command("apply", "SAVED") + "   # only if the plan has no other changes",
	}
}

// withCommands adds the plan's commands to a step that the operator carries out.
func (e *Executor) withCommands(step actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := step(ctx, w, s)
		for i := range actions {
			actions[i].Commands = e.Problem.Commands(s.ID, e.terraformWorkspacePaths())
		}
		return actions, err
	}
}

func (e *Executor) terraformWorkspacePaths() plan.Workspace {
	t := e.Terraform
	w := plan.Workspace{Dir: t.Dir, Root: t.Binary.Root, Module: t.Module, State: e.Store.URL()}
	if e.OldKops != nil {
		w.KopsBefore = e.OldKops.Path
	}
	return w
}

func (e *Executor) applyTerraformIfWorkersReplaced(ctx context.Context, s plan.Planned, log func(string)) error {
	if err := e.requireReplaced(ctx, cluster.RoleNode); err != nil {
		return err
	}
	return e.applyTerraform(ctx, s, log)
}

// applyAndAttach applies a step after which the control plane is not in the target groups for workers: they are new, or the files
// of a kOps before 1.36 have detached them while workers still use them.
func (e *Executor) applyAndAttach(ctx context.Context, s plan.Planned, log func(string)) error {
	if err := e.applyTerraform(ctx, s, log); err != nil {
		return err
	}
	log("attaching the control plane's Auto Scaling groups to the target groups that workers use")
	return e.attachTargetGroups(ctx)
}

// withAttachOnAbort attaches the target groups also if a step stops half way, since its apply may have detached them.
func (e *Executor) withAttachOnAbort(step actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := step(ctx, w, s)
		for i := range actions {
			actions[i].Abort = func(ctx context.Context) (string, error) { return "", e.attachTargetGroups(ctx) }
		}
		return actions, err
	}
}

// attachTargetGroups attaches the control plane's Auto Scaling groups to the NLB's target groups that workers use.
func (e *Executor) attachTargetGroups(ctx context.Context) error {
	w, err := e.observe(ctx)
	if err != nil {
		return err
	}
	lb, ok := w.Cloud.APIBalancer()
	if !ok {
		return nil
	}
	return e.Terraform.TargetGroups.AttachTargetGroups(ctx, lb.ID)
}

// checkClassicDeleted returns the check that the API has no Classic Load Balancer.
func (e *Executor) checkClassicDeleted(context.Context, snapshot, plan.Planned) ([]reconcile.Action, error) {
	gone := e.boolGate("the API has no Classic Load Balancer", 2*time.Minute, func(w snapshot) (bool, string) {
		at := slices.IndexFunc(w.Cloud.LoadBalancers, isManagedClassicLoadBalancer)
		if at >= 0 {
			return false, w.Cloud.LoadBalancers[at].Name + " still exists; if it is not in the Terraform state, delete it yourself"
		}
		return true, "AWS lists none"
	})
	return []reconcile.Action{{Gates: []reconcile.Gate{gone}}}, nil
}
