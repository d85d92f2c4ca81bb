package plan

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// The commands of a plan via Terraform. On AWS those of a step are a shell script once the workspace is known. Comments have no
// quotes and no parentheses, since an interactive zsh reads them as commands.
//
// No resource is named here: muster terraform targets derives them from the files that kOps generates.

func (p *Problem) setDNSTypeCommands(w Workspace, value string) (shellLines []string) {
	return []string{
		w.Kops + " edit cluster " + w.cluster + " --set spec.topology.dns.type=" + value,
		"# If the spec is kept in git or in terraform-provider-kops, change it there too, or the next kops replace undoes this.",
		"# For the exact change: muster reconcile spec-changes " + w.cluster,
	}
}

// applyStep returns the commands that generate kOps's Terraform files, patch them if needed, and apply the step's part.
func (p *Problem) applyStep(id StepID) func(Workspace) []string {
	return func(w Workspace) []string {
		lines := p.applyCommands(w, id, p.needsPatch(id))
		switch {
		case id.ChangesTemplates() != "" && kops.On(p.Cloud).Applied != kops.Kept:
			return append([]string{p.machineWarning()}, lines...)
		case id.Restores() == cluster.RoleControlPlane:
			return append(lines, p.attachCommands(w)...)
		}
		return lines
	}
}

func (p *Problem) nodeReplacementCommands(w Workspace, id StepID) []string {
	switch {
	case kops.On(p.Cloud).Applied != kops.Kept:
		return p.machineCommands(id)
	case id.IsCanary():
		return p.replaceOneWorkerPerGroupCommands(w)
	}
	return []string{w.Kops + " rolling-update cluster " + w.cluster + " --yes --instance-group-roles=" + p.kopsRoles(id.Replaces())}
}

// applyCommands returns the commands that generate, patch if asked to, plan, check and apply a step.
func (p *Problem) applyCommands(w Workspace, id StepID, patch bool) []string {
	var lines []string
	generate := " update cluster " + w.cluster + " --create-kube-config=false --target=terraform --out=" + w.Dir
	switch {
	case id.Restores() != "":
		lines = append(lines, "# Generate with the kOps version that you used before the migration.", w.KopsBefore+generate+" --allow-kops-downgrade")
	case id.CreatesLoadBalancer():
		lines = append(lines, "# Generate with the kOps that last updated the cluster.", w.KopsBefore+generate)
	default:
		lines = append(lines, w.Kops+generate)
	}
	if patch {
		lines = append(lines, "muster patch terraform "+w.Dir+" --yes")
	}
	step := w.cluster + " --target-dir " + w.Dir + " --step " + string(id)
	if w.Module != "" {
		step += " --terraform-module " + humanize.Shell(w.Module)
	}
	if p.WhyManual() != "" { // there is no run to take it from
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
func (p *Problem) needsPatch(id StepID) bool {
	if p.Cloud != cluster.AWS || p.Endpoints != Balancer || p.To == cluster.Gossip {
		return false
	}
	return id.Restores() == "" || p.From == cluster.Hybrid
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
		addresses, lines = lists.Map(w.Addresses, netip.Addr.String), nil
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

func (p *Problem) replaceOneWorkerPerGroupCommands(w Workspace) (lines []string) {
	if len(w.Workers) == 0 {
		lines, w.Workers = []string{"# " + p.canaryHint()}, []Worker{{Instance: "NODE"}}
	}
	for _, worker := range w.Workers {
		lines = append(lines, w.Kops+" delete instance "+humanize.Shell(worker.Instance)+" "+w.cluster+" --yes")
	}
	return lines
}
