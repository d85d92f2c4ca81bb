package terraformexec

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/shell"
)

// Timeout bounds a step from generating to the end of its apply.
const Timeout = time.Hour

// WaitedForOperator is the ID of the action that a run without --terraform leaves open in the journal.
const WaitedForOperator = "by-hand"

// Wrap makes Terraform apply the steps that kOps or Muster would. Each keeps its checks and its changes.
func (a *Applier) Wrap(steps step.Table) {
	steps[plan.StepDropClassic] = step.Step{Actions: a.checkClassicDeleted, Changes: steps[plan.StepDropClassic].Changes}
	for id, s := range steps {
		switch {
		case !id.Applies():
			continue
		case id.CreatesLoadBalancer() && a.env.Problem.ReplacesClassic() && a.env.OldKops != nil:
			s.Actions = a.applyInstead(s)
		case id.CreatesLoadBalancer(): // which the operator does
			s = s.Amend(a.addCommands, nil)
		case id.Restores() != "":
			s.Actions = a.applyInstead(s)
		default:
			s.Actions, s.Needs, s.MayBePartial = a.applyInstead(s), a.env.NeedKops(), terraform.MayBePartial(id)
		}
		if terraform.NeedsAttachment(id) {
			s = s.Then(step.Step{Changes: attachmentChanges})
		}
		if a.config.Unusable != nil {
			s.Needs = append([]string{a.config.Unusable.Error()}, s.Needs...)
		}
		steps[id] = s
	}
}

// applyInstead returns the action that applies a step, with the checks of its counterpart via kOps.
//
// The cluster's state does not show that the step is done, since an apply may have failed halfway. A process that has
// not applied the step itself plans it again.
func (a *Applier) applyInstead(viaKops step.Step) step.ActionsFunc {
	return func(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
		if a.env.IsDoneInThisProcess(s.ID) && !w.IncludeDone {
			return nil, nil
		}
		w.IncludeDone = true
		checked, err := viaKops.Actions(ctx, w, s)
		if err != nil {
			return nil, err
		}
		action := reconcile.Action{
			ID: "terraform", What: s.Title, Commands: a.Commands(s), Timeout: Timeout, Gates: checked[0].Gates,
			Do: func(ctx context.Context, log func(string)) error {
				return a.env.MarkDoneOnSuccess(s, a.Apply(ctx, s, log))
			},
		}
		if s.ID.Restores() == cluster.RoleControlPlane { // an apply that stops halfway may have detached the target groups
			action.Abort = func(ctx context.Context) (string, error) { return "", a.attachTargetGroups(ctx) }
		}
		return []reconcile.Action{action}, nil
	}
}

// Apply applies a step, with what has to precede or follow that.
func (a *Applier) Apply(ctx context.Context, s plan.Planned, log func(string)) error {
	if err := a.prepare(ctx, s, log); err != nil {
		return err
	}
	switch err := a.apply(ctx, s, log); {
	case err != nil:
		return err
	case s.ID.CreatesLoadBalancer():
		log("attaching the control plane's Auto Scaling groups to the NLB")
		return a.config.TargetGroups.AttachNewBalancer(ctx)
	case terraform.NeedsAttachment(s.ID):
		log("attaching the control plane's Auto Scaling groups to the target groups that workers use")
		return a.attachTargetGroups(ctx)
	}
	return nil
}

func (a *Applier) prepare(ctx context.Context, s plan.Planned, log func(string)) error {
	switch classic := a.env.Problem.Classic; {
	case s.ID.CreatesLoadBalancer():
		return loadbalancer.EditSpec(ctx, a.env, s.ID, log)
	case s.ID == plan.StepDropClassic && classic != nil:
		return loadbalancer.RetireClassic(ctx, a.env, s, classic.Name, log)
	case terraform.CutsOffOldWorkers(s.ID):
		return a.env.RequireUnused(ctx, log, step.OldWorkerSetup)
	}
	return nil
}

// Commands returns what a step runs, for a dry run.
func (a *Applier) Commands(s plan.Planned) []string {
	k, args, missing := a.generator(s)
	generate := k.Command(args)
	if errors.Is(missing, step.ErrNoOldKops) {
		generate = a.env.OldKopsCommand(args)
	}
	return shell.Script{
		Notes:    []string{"The plan is limited to the resources of this step, and is applied only if it has no other changes."},
		Commands: []shell.Line{generate, a.config.Binary.Command("plan", "-out=SAVED"), a.config.Binary.Command("apply", "SAVED")},
	}.Lines()
}

// addCommands adds the plan's commands to a step that the operator carries out.
func (a *Applier) addCommands(_ context.Context, _ step.Snapshot, s plan.Planned, actions []reconcile.Action) ([]reconcile.Action, error) {
	for i := range actions {
		actions[i].Commands = a.env.Problem.Commands(s.ID, a.workspace())
	}
	return actions, nil
}

func (a *Applier) workspace() plan.Workspace {
	t := a.config
	w := plan.Workspace{Target: a.env.ShellWith(a.env.Kops), Dir: t.Dir, Root: t.Binary.Root, Module: t.Module}
	if a.env.Kops != nil {
		w.KopsVersion = a.env.Kops.Version
	}
	if a.env.OldKops != nil {
		w.KopsBefore = a.env.OldKops.Path
	}
	return w
}

func attachmentChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	return lists.Map(w.GroupsOf(cluster.RoleControlPlane), func(g cloud.Group) reconcile.Change {
		return step.NewChange(reconcile.Update, "Auto Scaling group", g.ID, "attach the target groups that workers use")
	}), nil
}

// attachTargetGroups attaches the control plane's Auto Scaling groups to the NLB's target groups that workers use.
func (a *Applier) attachTargetGroups(ctx context.Context) error {
	w, err := a.env.Observe(ctx)
	if err != nil {
		return err
	}
	lb, ok := w.Cloud.APIBalancer()
	if !ok {
		return nil
	}
	return a.config.TargetGroups.AttachTargetGroups(ctx, lb.ID)
}

// checkClassicDeleted has only the check that the API has no Classic Load Balancer.
func (a *Applier) checkClassicDeleted(context.Context, step.Snapshot, plan.Planned) ([]reconcile.Action, error) {
	return []reconcile.Action{{Gates: []reconcile.Gate{loadbalancer.ClassicDeletedGate(a.env)}}}, nil
}
