package kopsexec

import (
	"context"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// This file maps each step to what the executor does, changes and needs for it.

type actionsFunc func(context.Context, snapshot, plan.Planned) ([]reconcile.Action, error)

// steps maps each supported step ID to the function that returns its actions.
func (e *Executor) steps() map[plan.StepID]actionsFunc {
	all := map[plan.StepID]actionsFunc{
		plan.StepSetNone:              e.setDNSType(true),
		plan.StepUnsetNone:            e.setDNSType(false),
		plan.StepPreserveHosts:        e.preserveHosts,
		plan.StepUnpreserveHosts:      e.unpreserveHosts,
		plan.StepMakeBalancer:         e.makeBalancer,
		plan.StepExpose:               e.exposePorts,
		plan.StepProve:                e.verifyEndpoints,
		plan.StepKeepDNSController:    e.keepDNSController,
		plan.StepReleaseDNSController: e.releaseDNSController,
		plan.StepWithdraw:             e.removeTemporaryGossipRecordActions,
		plan.StepAddPolicy:            e.addTemporaryIAMPolicyActions,
		plan.StepRemovePolicy:         e.removeTemporaryIAMPolicyActions,
		plan.StepUpdateWorkers:        e.updateWorkerTemplatesActions,
		plan.StepUpdateWorkersHeld:    e.updateWorkerTemplatesActions,
		plan.StepUpdateControlPlane:   e.updateControlPlaneTemplatesActions,
		plan.StepCanary:               e.replaceInstances,
		plan.StepRollWorkers:          e.replaceInstances,
		plan.StepRollControlPlane:     e.thenUnpinDNSController(e.replaceInstances),
		plan.StepRestoreWorkers:       e.restoreTemplates(cluster.RoleNode),
		plan.StepRestoreControlPlane:  e.restoreTemplates(cluster.RoleControlPlane),
		plan.StepRemoveDNSController:  e.removeDNSController,
		plan.StepNarrow:               e.removeWorkerGossipIAMPermissionsActions,
		plan.StepClosePorts:           noActions,
		plan.StepDropClassic:          e.deleteClassicLoadBalancersActions,
		plan.StepScrub:                e.deleteOldTemplateVersions,
	}
	if e.Machines == nil {
		maps.Copy(all, e.nonAWSSteps())
	}
	if e.Terraform != nil {
		maps.Copy(all, e.terraformSteps())
	}
	for _, id := range []plan.StepID{plan.StepUpdateWorkers, plan.StepUpdateWorkersHeld} {
		all[id] = e.guardedByDNSController(all[id])
	}
	for id, step := range all {
		all[id] = e.withKarpenter(step)
	}
	for id, step := range e.withFloatingIPSteps(all) {
		all[id] = e.withFinalActions(e.withEtcdPinned(step))
	}
	return all
}

// noActions is a step that only plans of earlier releases have, and that has nothing to do.
func noActions(context.Context, snapshot, plan.Planned) ([]reconcile.Action, error) { return nil, nil }

// nonAWSSteps returns the steps whose actions differ outside AWS, where kOps updates all groups at once.
func (e *Executor) nonAWSSteps() map[plan.StepID]actionsFunc {
	return map[plan.StepID]actionsFunc{
		plan.StepMakeBalancer:        e.addBalancerToSpec,
		plan.StepUpdateWorkers:       e.updateAll,
		plan.StepUpdateControlPlane:  e.updateAll,
		plan.StepRestoreWorkers:      e.restoreAll,
		plan.StepRestoreControlPlane: e.restoreAll,
	}
}

// terraformSteps returns the steps that differ in a plan via Terraform.
func (e *Executor) terraformSteps() map[plan.StepID]actionsFunc {
	apply := e.applyTerraform
	return map[plan.StepID]actionsFunc{
		plan.StepMakeBalancer:        e.withCommands(e.makeBalancer),
		plan.StepExpose:              e.viaTerraform(e.exposePorts, e.applyAndAttach),
		plan.StepUpdateWorkers:       e.viaTerraform(e.updateWorkerTemplatesActions, apply),
		plan.StepUpdateControlPlane:  e.viaTerraform(e.updateControlPlaneTemplatesActions, apply),
		plan.StepRemoveDNSController: e.viaTerraform(e.removeDNSController, apply),
		plan.StepNarrow:              e.viaTerraform(e.removeWorkerGossipIAMPermissionsActions, e.applyTerraformIfWorkersReplaced),
		plan.StepDropClassic:         e.viaTerraform(e.checkClassicDeleted, e.applyTerraformIfWorkersReplaced),
		plan.StepRestoreWorkers:      e.viaTerraform(e.restoreTemplates(cluster.RoleNode), apply),
		plan.StepRestoreControlPlane: e.withAttachOnAbort(e.viaTerraform(e.restoreTemplates(cluster.RoleControlPlane), e.applyAndAttach)),
	}
}

// withFloatingIPSteps adds the steps of a plan that uses floating IPs. In such a plan, earlier releases published the
// floating IPs as a temporary gossip record, without a separate step.
func (e *Executor) withFloatingIPSteps(steps map[plan.StepID]actionsFunc) map[plan.StepID]actionsFunc {
	if !e.Problem.ManagesFloatingIPs() {
		return steps
	}
	withdraw := withTitle("remove the temporary gossip record", e.removeTemporaryGossipRecordActions)
	steps[plan.StepHoldAddresses] = e.reserveFloatingIPs
	steps[plan.StepServe] = e.startFloatingIPDaemonSet
	steps[plan.StepAddAgent] = e.editGroups("the instance groups' specs install muster-agent", e.withAgent)
	steps[plan.StepRemoveAgent] = concatActions(e.editGroups("no instance group's spec installs muster-agent", removeMusterAgentFromGroupManifest), withdraw)
	steps[plan.StepUpdateControlPlane] = concatActions(withdraw, steps[plan.StepUpdateControlPlane])
	steps[plan.StepScrub] = concatActions(e.handOverFloatingIPs, steps[plan.StepScrub])
	return steps
}

// Changes returns, for a dry run, the cloud and Kubernetes resources that a step will create, update or delete.
func (e *Executor) Changes(ctx context.Context, s plan.Planned) ([]reconcile.Change, error) {
	w, err := e.observeOrReuse(ctx)
	if err != nil {
		return nil, err
	}
	switch s.ID {
	case plan.StepMakeBalancer:
		return []reconcile.Change{newChange(reconcile.Create, "load balancer", e.balancerName(w), "you create it")}, nil
	case plan.StepExpose:
		return e.exposeChanges(w)
	case plan.StepServe:
		return daemonSetChanges(reconcile.Create), nil
	case plan.StepHoldAddresses:
		return e.floatingIPChanges(w, s), nil
	case plan.StepKeepDNSController:
		return dnsControllerChanges(reconcile.Update, "remove the label by which kOps prunes"), nil
	case plan.StepReleaseDNSController:
		if w.HasDNSController() == cloud.No && !s.Reverts { // an abort; a rollback has restored the add-on by then
			return dnsControllerChanges(reconcile.Delete, ""), nil
		}
		return dnsControllerChanges(reconcile.Update, "restore the label by which kOps prunes"), nil
	case plan.StepRemoveDNSController:
		return dnsControllerChanges(reconcile.Delete, ""), nil
	case plan.StepAddPolicy:
		return e.temporaryIAMPolicyChanges(w, reconcile.Create)
	case plan.StepRemovePolicy:
		return e.temporaryIAMPolicyChanges(w, reconcile.Delete)
	case plan.StepUpdateWorkers, plan.StepUpdateWorkersHeld, plan.StepRestoreWorkers, plan.StepUpdateControlPlane, plan.StepRestoreControlPlane:
		pins, err := e.etcdPinChanges(ctx, s)
		return append(pins, e.updateChanges(w, s)...), err
	case plan.StepNarrow:
		return w.roleChanges("remove the permissions that only gossip needs", cluster.RoleNode), nil
	case plan.StepDropClassic:
		return w.classicLoadBalancerDeletions(), nil
	case plan.StepScrub:
		return e.scrubChanges(w, s), nil
	}
	return nil, nil
}

// MissingInputs describes the binaries and settings that the steps need and that the operator has not provided.
func (e *Executor) MissingInputs(steps []plan.Planned) (what []string) {
	uses := func(ids ...plan.StepID) bool {
		return slices.ContainsFunc(steps, func(s plan.Planned) bool { return slices.Contains(ids, s.ID) })
	}
	renders := []plan.StepID{plan.StepUpdateWorkers, plan.StepUpdateWorkersHeld, plan.StepUpdateControlPlane, plan.StepNarrow}
	if e.Machines == nil {
		renders = append(renders, plan.StepCanary, plan.StepRollWorkers, plan.StepRollControlPlane)
	}
	if e.Terraform != nil {
		renders = append(renders, plan.StepExpose, plan.StepRemoveDNSController, plan.StepDropClassic)
		what = e.Terraform.missingInputs(steps)
	}
	finishes := e.Terraform == nil && e.planUpdates() && slices.ContainsFunc(steps, func(s plan.Planned) bool { return s.Last && !s.Reverts })
	if e.Kops == nil && (finishes || uses(renders...)) {
		what = append(what, e.noKopsError().Error())
	}
	if e.OldKops == nil && uses(plan.StepRestoreWorkers, plan.StepRestoreControlPlane) {
		what = append(what, errNoOldKops.Error())
	}
	return append(what, e.FloatingIPs.missingInputs(uses)...)
}

// missingInputs describes the settings that the plan's steps need and that are not set.
func (l FloatingIPConfig) missingInputs(uses func(ids ...plan.StepID) bool) (what []string) {
	if l.Image == "" && uses(plan.StepServe) {
		what = append(what, "the current control-plane nodes run muster-agent in a pod, and this build of Muster has no published image of it; "+
			"pass an image of muster-agent with --agent-image")
	}
	if !l.Agent.HasBinary() && uses(plan.StepAddAgent) {
		what = append(what, "new nodes download muster-agent, and this build of Muster is not a published release; "+
			"use a release, or pass --agent-url and --agent-sha256")
	}
	return what
}

// MayBePartial reports whether a step may be half applied unnoticed. Terraform may have applied a node configuration,
// and failed at the launch template with its hash. The cluster then looks as before, but no new node would boot.
func (e *Executor) MayBePartial(step plan.StepID) bool {
	return e.Terraform != nil && slices.Contains([]plan.StepID{plan.StepUpdateWorkers, plan.StepUpdateControlPlane, plan.StepRemoveDNSController}, step)
}

// earlierSteps returns the steps that precede s in the plan; none for a step of a rollback.
func (e *Executor) earlierSteps(s plan.Planned) []plan.StepID {
	if s.Reverts {
		return nil
	}
	return e.Steps[:min(max(s.Number-1, 0), len(e.Steps))]
}

// comesAfter reports whether matches accepts one of the [Executor.earlierSteps].
func (e *Executor) comesAfter(s plan.Planned, matches func(plan.StepID) bool) bool {
	return slices.ContainsFunc(e.earlierSteps(s), matches)
}

// updatesWorkers reports whether a step changes the workers' launch templates.
func (e *Executor) updatesWorkers(s plan.Planned) bool {
	return e.Problem.IsFirstToUpdateWorkers(s.ID, e.earlierSteps(s))
}

// rendersNone reports whether the spec has DNS mode None when a step runs. A dry run asks before the spec is edited.
func (e *Executor) rendersNone(w snapshot, s plan.Planned) bool {
	return w.Spec.UsesNoneDNS() || e.comesAfter(s, func(id plan.StepID) bool { return id == plan.StepSetNone })
}
