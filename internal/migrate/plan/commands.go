package plan

import "maps"

// withPreviousKops precedes a command of a rollback.
const withPreviousKops = "with your previous kOps (--kops-before): "

// commands returns how to carry out a step: the commands to type, if any.
func (p *Problem) commands(id string) []string { return p.Commands(id, Workspace{}) }

// Commands returns the commands of a step with what is known of the operator's workspace filled in.
func (p *Problem) Commands(id string, w Workspace) []string {
	w = w.withPlaceholders(p)
	name := " --name " + p.Cluster
	// By default kOps adds a context to the operator's kubeconfig and makes it the
	// current one, in the middle of a migration that depends on it.
	update := "kops update cluster" + name + " --create-kube-config=false"
	by := map[string][]string{}
	switch p.Via {
	case Kops:
		by = map[string][]string{
			StepMakeBalancer:        {"you: set " + p.balancerField() + ", then run with your current kOps, not 1.36: " + update + " --yes"},
			StepSetNone:             {"kops edit cluster" + name + ": spec.topology.dns.type: None"},
			StepUnsetNone:           {"kops edit cluster" + name + ": spec.topology.dns.type: Private"},
			StepUpdateWorkers:       {update + " --instance-group-roles=node --yes"},
			StepUpdateWorkersHeld:   {update + " --instance-group-roles=node --lifecycle-overrides=IAMRolePolicy=ExistsAndWarnIfChanges --yes"},
			StepUpdateControlPlane:  {update + " --instance-group-roles=" + p.ControlPlaneRoles() + " --yes"},
			StepNarrow:              {update + " --yes"},
			StepRestoreWorkers:      {withPreviousKops + update + " --instance-group-roles=node --allow-kops-downgrade --yes"},
			StepRestoreControlPlane: {withPreviousKops + update + " --instance-group-roles=" + p.ControlPlaneRoles() + " --allow-kops-downgrade --yes"},
		}
		maps.Copy(by, p.wholeCommands(update))
	case Terraform:
		by = p.terraformCommands(w)
	}
	if p.Via != Lab && p.Endpoints == Addresses {
		by[StepHoldAddresses] = []string{"you: make each new control-plane node take over the address of the node that it replaces"}
		by[StepServe] = []string{"you: install muster-peer on each control-plane node, and start it"}
		by[StepRemoveAgent] = []string{"muster uninstall --via kops --name " + p.Cluster}
		by[StepAddAgent] = []string{
			"muster install --via kops --name " + p.Cluster + " --program URL --sha256 HASH --server ADDRESS...   (one --server for each floating IP; without a load balancer, this also adds a boothook that gives nodeup the addresses)",
		}
	}
	maps.Copy(by, p.hostsCommands(w))
	if p.HoldsAddresses() {
		maps.Copy(by, holdCommands)
	}
	if lines := by[id]; lines != nil {
		if p.Via == Terraform && !p.Observable(id) && p.ByHand() == "" {
			lines = append(lines, "# Muster cannot observe this step. When it is done, resume the run with --confirmed "+id)
		}
		return lines
	}
	if p.Via == Lab {
		return []string{"the lab simulates this step"}
	}
	return p.ownWork(id)
}
