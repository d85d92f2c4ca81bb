package plan

import (
	"cmp"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/kops"
)

// drainNode empties a node before its machine goes.
const drainNode = "kubectl drain NODE --ignore-daemonsets --delete-emptydir-data --timeout 15m"

// machineCommands returns the commands of the steps that change or replace machines, where a plain apply of what they boot
// with would take down those that live. They are replaced one by one instead.
func (p *Problem) machineCommands(render string) map[string][]string {
	workers, members := p.machineApply(cluster.RoleNode), p.machineApply(cluster.RoleControlPlane)
	before := "with the kOps that made the cluster: " + render
	each := func(which string, role cluster.Role) []string {
		return append([]string{"for each " + which + " of before, once the last one replaced is Ready:"}, p.machineReplace(role)...)
	}
	return map[string][]string{
		StepUpdateWorkers:       append([]string{render, "see that apiServerIPs of the nodes' user-data is not empty"}, workers...),
		StepUpdateControlPlane:  members,
		StepRestoreWorkers:      append([]string{before}, workers...),
		StepRestoreControlPlane: append([]string{before}, members...),
		StepCanary:              append([]string{p.oneOfEach()}, p.machineReplace(cluster.RoleNode)...),
		StepRollWorkers:         each("worker NODE", cluster.RoleNode),
		StepRollControlPlane:    each("control-plane NODE", cluster.RoleControlPlane),
	}
}

// machineApply returns how to apply what machines of a role boot with, and leave those that live alone.
func (p *Problem) machineApply(role cluster.Role) []string {
	var objects, machines []string
	for _, g := range p.groups(role) {
		objects = append(objects, "nodeupconfig-"+strings.ReplaceAll(g.Name, ".", "-"))
		machines = append(machines, p.machineAddress(g))
	}
	if kops.On(p.Cloud).Applied == kops.Reimaged {
		return []string{
			"beside kubernetes.tf, in muster_override.tf, for as long as the plan takes: provider \"azurerm\" { features { virtual_machine_scale_set { roll_instances_when_required = false } } }   (or Terraform reimages each live machine, without draining it)",
			"terraform apply -target=" + strings.Join(machines, " -target="),
		}
	}
	return []string{
		"terraform apply, with -target for the objects " + strings.Join(objects, " and ") + " only",
		"never apply " + strings.Join(machines, " or ") + " as a whole: it would destroy all live machines at once; the next steps take them one by one",
	}
}

// machineReplace returns how to replace one machine of a role.
func (p *Problem) machineReplace(role cluster.Role) []string {
	if p.Cloud == cluster.Azure {
		return []string{
			drainNode,
			"az vmss delete-instances --resource-group " + cmp.Or(p.ResourceGroup, p.Cluster) + " --name SET --instance-ids ID   (SET: GROUP." + p.Cluster + " or GROUP.masters." + p.Cluster + "; ID: see az vmss list-instances)",
			"terraform apply -target=azurerm_linux_virtual_machine_scale_set.SET   (with dashes for dots; it makes another)",
		}
	}
	address, names := "'hcloud_server.GROUP[N]'", "GROUP and N as in the name of NODE, with dashes for dots"
	if p.Cloud == cluster.DigitalOcean { // where a node is named by its address (v1.36.2:upup/pkg/fi/nodeup/command.go, evaluateHostnameOverride)
		var droplets []string
		for _, g := range p.groups(role) {
			droplets = append(droplets, p.machineAddress(g))
		}
		address, names = "DROPLET", "DROPLET: of "+strings.Join(droplets, " ")+", the one with NODE's group; "+p.listGroups()
	}
	return []string{
		drainNode, "kubectl delete node NODE   (the new one may have its name)",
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
	return resource(kops.On(p.Cloud).Machines, name)
}

// oneOfEach says which nodes are canaries.
func (p *Problem) oneOfEach() string {
	var names []string
	for _, g := range p.groups(cluster.RoleNode) {
		names = append(names, g.Name)
	}
	return "NODE: one of each of " + strings.Join(names, " ") + "; " + p.listGroups()
}

// listGroups says how to find the instance group of a node. Not every Node has a label for it.
func (p *Problem) listGroups() string {
	return "see kops get instances --name " + p.Cluster
}
