package plan

import (
	"cmp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// machineScript returns the commands of a step that replaces machines, on clouds where applying their boot configuration would
// destroy the running ones. They are replaced one by one instead.
func (p *Problem) machineScript(w Workspace, id StepID) shell.Script {
	which := "Run this for each outdated worker NODE, once the previous replacement is Ready."
	switch {
	case id.IsCanary():
		which = p.canaryHint()
	case id.Replaces() == cluster.RoleControlPlane:
		which = "Run this for each outdated control-plane NODE, once the previous replacement is Ready."
	}
	drain := shell.Script{Notes: []string{which}, Commands: []shell.Line{w.Kubectl("drain NODE --ignore-daemonsets --delete-emptydir-data --timeout 15m")}}
	return drain.Then(p.replaceMachineScript(w, id.Replaces()))
}

// machineWarning tells the operator how to keep an apply from replacing all machines at once on such a cloud.
func (p *Problem) machineWarning() string {
	if kops.On(p.Cloud).Applied == kops.Reimaged {
		return "Terraform would reimage each machine without a drain. Until the migration ends, set " +
			"features.virtual_machine_scale_set.roll_instances_when_required of the provider azurerm to false, in muster_override.tf beside kubernetes.tf."
	}
	return "Never apply " + kops.On(p.Cloud).TerraformResource + " as a whole: it would destroy all machines at once. Later steps replace them one by one."
}

// replaceMachineScript returns how to replace one drained machine of a role.
func (p *Problem) replaceMachineScript(w Workspace, role cluster.Role) shell.Script {
	if p.Cloud == cluster.Azure {
		return shell.Script{
			Notes: []string{
				"SET: GROUP." + p.Cluster + " or GROUP.masters." + p.Cluster + ", for Terraform with dashes for dots. ID: see az vmss list-instances.",
				"The apply creates the replacement.",
			},
			Commands: []shell.Line{
				shell.Command("az vmss delete-instances --resource-group %s --name SET --instance-ids ID", cmp.Or(p.ResourceGroup, p.Cluster)),
				shell.Command("terraform apply -target=azurerm_linux_virtual_machine_scale_set.SET"),
			},
		}
	}
	address, names := "hcloud_server.GROUP[N]", "GROUP and N: as in the name of NODE, with dashes for dots."
	if p.Cloud == cluster.DigitalOcean { // where a node is named by its address (v1.36.2:upup/pkg/fi/nodeup/command.go, evaluateHostnameOverride)
		droplets := lists.Map(p.GroupsWithRole(role), p.machineAddress)
		address, names = "DROPLET", "DROPLET: the one of "+strings.Join(droplets, " ")+" for the instance group of NODE, "+p.findGroupHint()
	}
	return shell.Script{
		Notes:    []string{names, "The Node is deleted since the new one may get the same name."},
		Commands: []shell.Line{w.Kubectl("delete node NODE"), shell.Command("terraform apply -replace=%s -target=%s", address, address)},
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
	return "NODE: one worker from each of " + strings.Join(names, " ") + ", " + p.findGroupHint()
}

// findGroupHint says how to find the instance group of a node. Not every Node has a label for it.
func (p *Problem) findGroupHint() string {
	return "see " + p.shell().Kops("get instances").String()
}
