package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// The commands of a plan via Terraform. On AWS those of a step are a shell script once the workspace is known. Comments have no
// quotes and no parentheses, since an interactive zsh reads them as commands.
//
// No resource is named here: muster terraform targets derives them from the files that kOps generates.

// terraformCommands returns the commands of every step.
func (p *Problem) terraformCommands(w Workspace) map[string][]string {
	roll := w.Kops + " rolling-update cluster " + w.cluster + " --yes --instance-group-roles="
	policy := " --role-name " + p.role() + " --policy-name muster-bridge." + p.Cluster
	all := map[string][]string{
		StepSetNone:   p.setDNSTypeCommands(w, "None"),
		StepUnsetNone: p.setDNSTypeCommands(w, "Private"),
		StepProve:     p.proveCommands(w),

		StepMakeBalancer: slices.Concat(
			[]string{"# First set " + p.balancerField() + " with kops edit cluster or kops replace."},
			p.applyCommands(w, StepMakeBalancer), p.attachCommands(w)),
		StepExpose:              append(p.applyCommands(w, StepExpose), p.attachCommands(w)...),
		StepUpdateWorkers:       p.applyCommands(w, StepUpdateWorkers),
		StepUpdateControlPlane:  p.applyCommands(w, StepUpdateControlPlane),
		StepRemoveDNSController: p.applyCommands(w, StepRemoveDNSController),
		StepNarrow:              p.applyCommands(w, StepNarrow),
		StepDropClassic:         p.applyCommands(w, StepDropClassic),
		StepRestoreWorkers:      p.applyCommands(w, StepRestoreWorkers),
		StepRestoreControlPlane: append(p.applyCommands(w, StepRestoreControlPlane), p.attachCommands(w)...),

		StepCanary:           p.canaryCommands(w),
		StepRollWorkers:      {roll + "node"},
		StepRollControlPlane: {roll + p.ControlPlaneRoles()},

		StepAddPolicy: {
			"muster iam render --topology gossip --kops-version 1.36 " + w.cluster + " > temporary-policy.json",
			w.aws() + " iam put-role-policy" + policy + " --policy-document file://temporary-policy.json",
		},
		StepRemovePolicy: {w.aws() + " iam delete-role-policy" + policy},
		StepClosePorts:   {"# Remove ports 3993 and 3998-4000 from the firewall rules between nodes. The next update by kOps opens them again."},
		StepScrub:        {"# Delete all but the newest launch template of each instance group. Then rotate any credentials in their user data, which this lists:", "muster audit cluster " + w.cluster},
	}
	if p.Cloud == cluster.AWS {
		all[StepClosePorts], all[StepScrub] = p.closePortsCommands(w), p.scrubCommands(w)
	}
	if kops.On(p.Cloud).Applied != kops.Kept {
		maps.Copy(all, p.machineCommands(w))
	}
	return all
}

func (p *Problem) setDNSTypeCommands(w Workspace, value string) []string {
	return []string{
		w.Kops + " edit cluster " + w.cluster + " --set spec.topology.dns.type=" + value,
		"# If the spec is kept in git or in terraform-provider-kops, change it there too, or the next kops replace undoes this.",
		"# For the exact change: muster reconcile spec-changes " + w.cluster,
	}
}

// applyCommands returns the commands that generate, plan, check and apply a step.
func (p *Problem) applyCommands(w Workspace, id string) []string {
	var lines []string
	generate := " update cluster " + w.cluster + " --create-kube-config=false --target=terraform --out=" + w.Dir
	restores := id == StepRestoreWorkers || id == StepRestoreControlPlane
	switch {
	case restores:
		lines = append(lines, "# Generate with the kOps version that you used before the migration.", w.KopsBefore+generate+" --allow-kops-downgrade")
	case id == StepMakeBalancer:
		lines = append(lines, "# Generate with the kOps that last updated the cluster.", w.KopsBefore+generate)
	default:
		lines = append(lines, w.Kops+generate)
	}
	if p.needsPatch(id) {
		lines = append(lines, "muster patch terraform "+w.Dir+" --yes")
	}
	step := w.cluster + " --target-dir " + w.Dir + " --step " + id
	if w.Module != "" {
		step += " --terraform-module " + humanize.Shell(w.Module)
	}
	if p.ByHand() != "" { // there is no run to take it from
		step += " --plan plan.yaml"
	}
	const saved = "muster.tfplan"
	terraform := "terraform -chdir=" + w.Root
	return append(lines,
		terraform+" plan -out="+saved+" $(muster terraform targets "+step+")",
		terraform+" show -json "+saved+" | muster terraform check - "+step+" && "+terraform+" apply "+saved,
		"rm "+w.Root+"/"+saved)
}

// needsPatch reports whether the files that kOps generates for a step lack the addresses of the load balancer.
func (p *Problem) needsPatch(id string) bool {
	switch {
	case p.Cloud != cluster.AWS || p.Endpoints != Balancer || p.To == cluster.Gossip:
		return false
	case id == StepRestoreWorkers || id == StepRestoreControlPlane:
		return p.From == cluster.Hybrid
	}
	return id != StepMakeBalancer && id != StepExpose
}

// proveCommands returns a command for a worker of each group that fails unless it reaches every address.
func (p *Problem) proveCommands(w Workspace) []string {
	ports := w.Ports
	if p.Endpoints == Addresses {
		ports = []int{443}
	} else if len(ports) == 0 {
		ports = []int{443, kops.ControllerPort}
	}
	addresses := []string{"ADDRESS"}
	lines := []string{"# Run this for one NODE of each worker instance group, and for each private ADDRESS at which workers will reach the API."}
	if len(w.Addresses) > 0 && len(w.Workers) > 0 {
		addresses, lines = nil, nil
		for _, a := range w.Addresses {
			addresses = append(addresses, a.String())
		}
	} else {
		w.Workers = []Worker{{Node: "NODE"}}
	}
	var probes []string
	for _, address := range addresses {
		for _, port := range ports {
			probes = append(probes, fmt.Sprintf("nc -zw5 %s %d", address, port))
		}
	}
	for _, worker := range w.Workers {
		lines = append(lines, fmt.Sprintf(`kubectl -n kube-system run muster-prove --image=busybox --restart=Never --rm --attach `+
			`--overrides='{"spec":{"nodeName":%q,"hostNetwork":true,"tolerations":[{"operator":"Exists"}]}}' -- sh -c '%s && echo reached'`, worker.Node, strings.Join(probes, " && ")))
	}
	return lines
}

// canaryCommands returns the commands that replace one worker of each group.
func (p *Problem) canaryCommands(w Workspace) (lines []string) {
	if len(w.Workers) == 0 {
		lines, w.Workers = []string{"# " + p.oneOfEach()}, []Worker{{Instance: "NODE"}}
	}
	for _, worker := range w.Workers {
		lines = append(lines, w.Kops+" delete instance "+humanize.Shell(worker.Instance)+" "+w.cluster+" --yes")
	}
	return lines
}
