package plan

import (
	"cmp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// drainNode is the command that drains a node before its machine is deleted.
const drainNode = "kubectl drain NODE --ignore-daemonsets --delete-emptydir-data --timeout 15m"

// machineCommands returns the commands of a step that replaces machines, on clouds where applying their boot configuration would
// destroy the running ones. They are replaced one by one instead.
func (p *Problem) machineCommands(id StepID) []string {
	which := "for each outdated worker NODE, once the previous replacement is Ready:"
	switch {
	case id.IsCanary():
		which = p.canaryHint()
	case id.Replaces() == cluster.RoleControlPlane:
		which = "for each outdated control-plane NODE, once the previous replacement is Ready:"
	}
	return append([]string{which}, p.replaceMachineCommands(id.Replaces())...)
}

// machineWarning tells the operator how to keep an apply from replacing all machines at once on such a cloud.
func (p *Problem) machineWarning() string {
	if kops.On(p.Cloud).Applied == kops.Reimaged {
		return "# Terraform would reimage each machine without a drain. Until the migration ends, keep this in muster_override.tf beside kubernetes.tf: " +
			`provider "azurerm" { features { virtual_machine_scale_set { roll_instances_when_required = false } } }`
	}
	return "# Never apply " + kops.On(p.Cloud).TerraformResource + " as a whole: it would destroy all machines at once. Later steps replace them one by one."
}

// replaceMachineCommands returns how to replace one machine of a role.
func (p *Problem) replaceMachineCommands(role cluster.Role) []string {
	if p.Cloud == cluster.Azure {
		return []string{
			drainNode,
			"az vmss delete-instances --resource-group " + cmp.Or(p.ResourceGroup, p.Cluster) + " --name SET --instance-ids ID   (SET: GROUP." + p.Cluster + " or GROUP.masters." + p.Cluster + "; ID: see az vmss list-instances)",
			"terraform apply -target=azurerm_linux_virtual_machine_scale_set.SET   (with dashes for dots; this creates the replacement)",
		}
	}
	address, names := "'hcloud_server.GROUP[N]'", "GROUP and N as in the name of NODE, with dashes for dots"
	if p.Cloud == cluster.DigitalOcean { // where a node is named by its address (v1.36.2:upup/pkg/fi/nodeup/command.go, evaluateHostnameOverride)
		droplets := lists.Map(p.GroupsWithRole(role), p.machineAddress)
		address, names = "DROPLET", "DROPLET: one of "+strings.Join(droplets, " ")+", for NODE's instance group; "+p.findGroupHint()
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
	return kops.TerraformAddress(kops.On(p.Cloud).TerraformResource, name)
}

// canaryHint tells the operator which nodes to choose as canaries.
func (p *Problem) canaryHint() string {
	names := lists.Map(p.GroupsWithRole(cluster.RoleNode), func(g Group) string { return g.Name })
	return "NODE: one worker from each of " + strings.Join(names, " ") + "; " + p.findGroupHint()
}

// findGroupHint says how to find the instance group of a node. Not every Node has a label for it.
func (p *Problem) findGroupHint() string {
	return "see kops get instances --name " + p.Cluster
}
