package plan

import (
	"cmp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// drainNode empties a node before its machine goes.
const drainNode = "kubectl drain NODE --ignore-daemonsets --delete-emptydir-data --timeout 15m"

// machineCommands returns the commands of the steps that change or replace machines, where a plain apply of what they boot
// with would take down those that live. They are replaced one by one instead.
func (p *Problem) machineCommands(w Workspace) map[string][]string {
	each := func(which string, role cluster.Role) []string {
		return append([]string{"for each outdated " + which + ", once the previous replacement is Ready:"}, p.machineReplace(role)...)
	}
	all := map[string][]string{
		StepCanary:           append([]string{p.oneOfEach()}, p.machineReplace(cluster.RoleNode)...),
		StepRollWorkers:      each("worker NODE", cluster.RoleNode),
		StepRollControlPlane: each("control-plane NODE", cluster.RoleControlPlane),
	}
	warning := "# Never apply " + kops.On(p.Cloud).Machines + " as a whole: it would destroy all machines at once. Later steps replace them one by one."
	if kops.On(p.Cloud).Applied == kops.Reimaged {
		warning = "# Terraform would reimage each machine without a drain. Until the migration ends, keep this in muster_override.tf beside kubernetes.tf: " +
			`provider "azurerm" { features { virtual_machine_scale_set { roll_instances_when_required = false } } }`
	}
	for _, id := range []string{StepUpdateWorkers, StepUpdateControlPlane, StepRestoreWorkers, StepRestoreControlPlane} {
		all[id] = append([]string{warning}, p.applyCommands(w, id)...)
	}
	return all
}

// machineReplace returns how to replace one machine of a role.
func (p *Problem) machineReplace(role cluster.Role) []string {
	if p.Cloud == cluster.Azure {
		return []string{
			drainNode,
			"az vmss delete-instances --resource-group " + cmp.Or(p.ResourceGroup, p.Cluster) + " --name SET --instance-ids ID   (SET: GROUP." + p.Cluster + " or GROUP.masters." + p.Cluster + "; ID: see az vmss list-instances)",
			"terraform apply -target=azurerm_linux_virtual_machine_scale_set.SET   (with dashes for dots; this creates the replacement)",
		}
	}
	address, names := "'hcloud_server.GROUP[N]'", "GROUP and N as in the name of NODE, with dashes for dots"
	if p.Cloud == cluster.DigitalOcean { // where a node is named by its address (v1.36.2:upup/pkg/fi/nodeup/command.go, evaluateHostnameOverride)
		var droplets []string
		for _, g := range p.groups(role) {
			droplets = append(droplets, p.machineAddress(g))
		}
		address, names = "DROPLET", "DROPLET: one of "+strings.Join(droplets, " ")+", for NODE's instance group; "+p.listGroups()
	}
	return []string{
		drainNode, "kubectl delete node NODE   (the new node may get the same name)",
		"terraform apply -replace=" + address + " -target=" + address + "   (" + names + ")",
	}
}

// machineAddress returns the Terraform address of a group's machines.
func (p *Problem) machineAddress(g Group) string {
	name := g.Name
	if p.Cloud == cluster.Azure || p.Cloud == cluster.DigitalOcean {
		if g.Role == cluster.RoleControlPlane {
			name += ".masters"
		}
		name += "." + p.Cluster
	}
	return kops.TerraformAddress(kops.On(p.Cloud).Machines, name)
}

// oneOfEach says which nodes are canaries.
func (p *Problem) oneOfEach() string {
	var names []string
	for _, g := range p.groups(cluster.RoleNode) {
		names = append(names, g.Name)
	}
	return "NODE: one worker from each of " + strings.Join(names, " ") + "; " + p.listGroups()
}

// listGroups says how to find the instance group of a node. Not every Node has a label for it.
func (p *Problem) listGroups() string {
	return "see kops get instances --name " + p.Cluster
}
