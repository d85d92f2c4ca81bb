package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/rollout"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// A run leaves the cluster as kOps would have made it: kops update cluster has nothing to change, and after a migration to None
// kops rolling-update cluster has no node to replace.

// finalUpdate is the ID of the action that completes a run, and the name under which this process remembers it.
const finalUpdate = "final-update"

// withFinalActions adds to the last step of a run what completes it.
func (e *Executor) withFinalActions(step actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := step(ctx, w, s)
		if !s.Last || err != nil {
			return actions, err
		}
		switch k := e.finalKops(s); {
		case k == nil, e.isStepDoneInThisProcess(finalUpdate) && !w.includeDone:
		case e.Terraform == nil:
			actions = append(actions, e.finalUpdateAction(w, s, k))
		case e.endsRollbacks(s) && slices.Contains(e.Steps, plan.StepUpdateControlPlane):
			actions = append(actions, e.finalApplyAction(s))
		}
		if e.Problem.To == cluster.None && !s.Reverts {
			actions = append(actions, e.nothingToReplaceAction())
		}
		return actions, nil
	}
}

// finalKops returns the kOps that completes a run; nil if the run makes no update.
func (e *Executor) finalKops(s plan.Planned) *kopsbin.Kops {
	switch {
	case s.Reverts:
		return e.OldKops
	case e.planUpdates():
		return e.Kops
	}
	return nil
}

// endsRollbacks reports whether no rollback can follow the run that ends with s. A migration to hybrid can still be rolled back.
func (e *Executor) endsRollbacks(s plan.Planned) bool {
	return s.Reverts || e.Problem.To == cluster.None
}

// planUpdates reports whether the plan runs kops update cluster.
func (e *Executor) planUpdates() bool {
	return slices.ContainsFunc(e.Steps, func(id plan.StepID) bool { return e.Problem.Updates(id) != nil })
}

func (e *Executor) finalUpdateAction(w snapshot, s plan.Planned, k *kopsbin.Kops) reconcile.Action {
	when := "if its preview lists changes"
	if s.Reverts && e.Machines != nil {
		when = "with --prune for port 3988, " + when
	}
	return reconcile.Action{
		ID: finalUpdate, What: "apply what kops update cluster still lists", Timeout: updateTimeout + rollout.Timeout,
		Commands: []string{k.Command(plan.Update{}.Args(e.Problem.Cluster)) + "   # " + when},
		Do: func(ctx context.Context, logf func(string)) (err error) {
			if e.endsRollbacks(s) {
				err = e.etcd().Unpin(ctx, logf)
			}
			if err == nil && (!s.Reverts || k.Version == w.Version) { // otherwise the migration had not got as far as an update
				err = e.updateUntilNothingIsLeft(ctx, s, k, logf)
			}
			return e.markDoneOnSuccess(plan.Planned{ID: finalUpdate, Reverts: s.Reverts}, err)
		},
	}
}

// finalApplyAction removes the pin of etcd, which is all that Terraform's steps leave.
func (e *Executor) finalApplyAction(s plan.Planned) reconcile.Action {
	step, apply := plan.Planned{ID: plan.StepUpdateControlPlane}, e.applyTerraform
	if s.Reverts {
		step, apply = plan.Planned{ID: plan.StepRestoreControlPlane}, e.applyAndAttach
	}
	return reconcile.Action{
		ID: finalUpdate, What: "remove the pinned version of etcd", Commands: e.terraformCommands(step), Timeout: applyTimeout,
		Do: func(ctx context.Context, logf func(string)) error {
			if err := e.etcd().Unpin(ctx, logf); err != nil {
				return err
			}
			applied, err := e.etcd().IsPinApplied(ctx)
			if applied {
				err = apply(ctx, step, logf)
			}
			return e.markDoneOnSuccess(plan.Planned{ID: finalUpdate, Reverts: s.Reverts}, err)
		},
	}
}

// updateUntilNothingIsLeft runs an update of everything if its preview lists a change. kOps lists some resources after every update,
// because it cannot read them back as it wrote them. So only a change that the update was not meant to make is an error afterwards.
func (e *Executor) updateUntilNothingIsLeft(ctx context.Context, s plan.Planned, k *kopsbin.Kops, logf func(string)) error {
	before, prunes, err := e.previewFinalUpdate(ctx, s, k)
	if err != nil || len(before) == 0 {
		return err
	}
	logf("kOps still has to " + preview.Describe(before))
	w, err := e.observe(ctx)
	if err == nil {
		err = e.runLastKops(ctx, w, logf, plan.Update{Prune: prunes}.Args(e.Problem.Cluster)...)
	}
	if err != nil {
		return err
	}
	after, _, err := e.previewFinalUpdate(ctx, s, k)
	switch unexpected := preview.Beyond(after, before); {
	case err != nil:
		return err
	case len(unexpected) > 0:
		return errors.New("after the update, kOps would " + preview.Describe(unexpected))
	case len(after) > 0:
		logf("kOps lists this again after applying it: " + preview.Describe(after))
	}
	return e.awaitAddons(ctx, s, logf)
}

// previewFinalUpdate returns what the final update would change, and whether it has to prune. A rollback's does if that removes
// nothing but the control plane's part of the ports that the migration has added to the NLB. It could otherwise delete a Classic Load
// Balancer that clients still use, or a rule that the operator has added.
func (e *Executor) previewFinalUpdate(ctx context.Context, s plan.Planned, k *kopsbin.Kops) (changes []preview.Resource, prunes bool, _ error) {
	all, err := preview.Run(ctx, k, preview.Request{Store: e.Store, Cluster: e.Problem.Cluster, Prune: s.Reverts})
	if err != nil {
		return nil, false, fmt.Errorf("preview kops update cluster: %w", err)
	}
	isPruned := func(r preview.Resource) bool { return r.Action == preview.Prune }
	if slices.ContainsFunc(all, func(r preview.Resource) bool { return isPruned(r) && !e.isAddedForWorkers(r) }) {
		all = slices.DeleteFunc(all, isPruned)
	}
	return all, slices.ContainsFunc(all, isPruned), nil
}

// isAddedForWorkers reports whether an item of kOps's preview is a target group attachment or a security group rule of the ports
// that workers use on the NLB.
func (e *Executor) isAddedForWorkers(r preview.Resource) bool {
	for service, port := range map[string]int{"kops-controller": kops.ControllerPort, "etcd-cilium": kops.CiliumEtcdPort} {
		attachment := r.Type == "autoscaling-elb-attachment" && strings.Contains(r.Name, ":targetgroup/"+kops.AWSName(service, e.Problem.Cluster)+"/")
		if attachment || r.Type == "SecurityGroupRule" && strings.Contains(r.Name, fmt.Sprintf(" port=%d protocol=tcp group=sg-", port)) {
			return true
		}
	}
	return false
}

// nothingToReplaceAction waits for the operator if kOps would replace nodes that the plan did not: a bastion, or nodes that an add-on
// marked after they were replaced.
func (e *Executor) nothingToReplaceAction() reconcile.Action {
	return reconcile.Action{
		ID: "final-nodes", Manual: true,
		What: "replace the nodes that kOps still lists, if there are any, with: " + e.suggestKops(e.Kops, "rolling-update") + " --yes",
		Gates: []reconcile.Gate{e.verdictGate("kops rolling-update cluster has no node to replace", 0, func(ctx context.Context, w snapshot) (journal.Verdict, string) {
			switch ids, err := e.needUpdate(ctx, w); {
			case err != nil:
				return journal.Unknown, err.Error()
			case len(ids) > 0:
				return journal.Fail, "it lists " + describeInstances(ids)
			}
			return journal.Pass, "every instance has its group's configuration, and no add-on has marked a Node"
		})},
	}
}

// DescribeKeptNodes says which nodes kOps would replace although a rollback has kept them, and how to have it do so; "" if there
// are none.
func (e *Executor) DescribeKeptNodes(ctx context.Context) string {
	var ids []string
	w, err := e.observeCloud(ctx)
	if err == nil {
		ids, err = e.needUpdate(ctx, w)
	}
	switch command := e.suggestKops(e.OldKops, "rolling-update"); {
	case err != nil:
		return fmt.Sprintf("Could not tell whether kOps lists nodes as NeedsUpdate: %s\nTo see them: %s", humanize.FirstLine(err), command)
	case len(ids) > 0:
		return fmt.Sprintf("kOps lists %s as NeedsUpdate, although their configuration is the restored one.\nTo replace them: %s --yes", humanize.Count(len(ids), "node"), command)
	}
	return ""
}

// needsUpdateAnnotation is how an add-on asks for the replacement of a Node.
const needsUpdateAnnotation = "kops.k8s.io/needs-update"

// needUpdate returns the instances that kops rolling-update cluster would replace (v1.36.2:pkg/cloudinstances/cloud_instance_group.go:83).
// On AWS it goes by the number of the launch template version, not by its contents.
func (e *Executor) needUpdate(ctx context.Context, w snapshot) (ids []string, _ error) {
	nodes, err := e.listNodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Living() {
			marked := false
			if n := nodes.forInstance(i); n != nil {
				_, marked = n.Annotations[needsUpdateAnnotation]
			}
			otherVersion := e.Machines != nil && i.Version != "" && i.Version != g.Template.Version
			if !g.Karpenter && (marked || otherVersion || i.Generation == cloud.GenerationOld && e.isOutdated(g, i)) {
				ids = append(ids, i.ID)
			}
		}
	}
	return ids, nil
}

func describeInstances(ids []string) string {
	const listed = 3
	if len(ids) > listed {
		return fmt.Sprintf("%s and %s", strings.Join(ids[:listed], ", "), humanize.Count(len(ids)-listed, "other instance"))
	}
	return strings.Join(ids, ", ")
}
