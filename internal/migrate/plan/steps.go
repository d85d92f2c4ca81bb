package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// steps returns every step that the problem's executor can take, in the order in
// which the search tries steps of equal cost.
func (p *Problem) steps() []Step {
	if p.Upgrade {
		return p.upgradeSteps()
	}

	all := []Step{p.setDNSTypeNoneStep(), p.revertDNSTypeToPrivateStep()}
	if p.Endpoints == Addresses {
		if p.Via != Lab && p.hasClassic() {
			all = append(all, p.createAPILoadBalancerStep()) // for external clients
		}
		all = append(all, p.reserveFloatingIPsStep(), p.serveStep(), p.addMusterAgentToSpecStep(), p.removeMusterAgentFromSpecStep(), p.verifyAPIAddressesFromWorkersStep())
	} else {
		all = append(all, p.createAPILoadBalancerStep(), p.addKopsControllerListenerStep(), p.verifyAPIAddressesFromWorkersStep())
	}
	if p.ReplacesClassic() {
		all = append(all, p.restoreClassicStep(), p.detachBalancerStep())
	}
	all = append(all, p.temporarySteps()...)
	all = append(all,
		p.updateWorkerTemplatesStep(), p.replaceCanaryWorkersStep(), p.rollWorkersStep(),
		p.updateControlPlaneTemplatesStep(), p.rollControlPlaneStep(),
		p.restoreWorkerTemplatesStep(), p.restoreControlPlaneTemplatesStep())
	if p.Via == Kops && !p.UpdatesAllRoles() {
		all = append(all, p.updateWorkersSkipIAMStep())
	}
	cleanup := []Step{p.removeDNSControllerStep(), p.removeGossipIAMPermissionsStep(), p.closeGossipPortsStep(), p.deleteOldLaunchTemplateVersionsStep(), p.deleteClassicLoadBalancerStep()}
	if p.UpdatesAllRoles() {
		all, cleanup = p.withAllRoleUpdates(all), p.withAllRoleUpdates(cleanup)
	}
	if all = append(p.withHostsSteps(all), cleanup...); p.IsDirect() {
		return p.withDirectPreconditions(all)
	}
	return all
}

// forwardSteps returns the steps that a plan for the problem may consist of; a detour
// through the prior configuration is never cheaper.
func (p *Problem) forwardSteps() []Step {
	switch p.To {
	case cluster.None:
		return p.stepsUsedIn(toNone)
	case cluster.Hybrid:
		return p.stepsUsedIn(toHybrid)
	default:
		return p.rollbackSteps()
	}
}

// stepsUsedIn returns the steps that a kind of plan may have.
func (p *Problem) stepsUsedIn(kind planKinds) []Step {
	return slices.DeleteFunc(p.steps(), func(t Step) bool { return t.ID.traits().usedIn&kind == 0 })
}
