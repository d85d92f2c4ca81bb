package plan

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// The commands of a plan via Terraform. No resource is named here: muster terraform targets derives them from the files that
// kOps generates.

func (p *Problem) setDNSTypeScript(w Workspace, value cluster.DNSType) shell.Script {
	script := p.editDNSType(w.Target, value)
	script.Notes = append(script.Notes,
		"If the spec is kept in git or in terraform-provider-kops, change it there too, or the next kops replace undoes this.",
		"For the exact change: "+specChangesCommand(w).String())
	return script
}

func specChangesCommand(w Workspace) shell.Line { return w.Muster("reconcile spec-changes") }

// applyStep returns the commands that generate kOps's Terraform files, patch them if needed, and apply the step's part.
func (p *Problem) applyStep(id StepID) func(Workspace) shell.Script {
	return func(w Workspace) shell.Script {
		script := p.applyScript(w, id, p.needsPatch(w, id))
		switch {
		case id.ChangesTemplates() != "" && kops.On(p.Cloud).Applied != kops.Kept:
			return script.Then(shell.Script{Notes: []string{p.machineWarning()}})
		case id.Restores() == cluster.RoleControlPlane:
			return script.Then(p.attachScript(w))
		}
		return script
	}
}

func (p *Problem) nodeReplacementScript(w Workspace, id StepID) shell.Script {
	switch {
	case kops.On(p.Cloud).Applied != kops.Kept:
		return p.machineScript(w, id)
	case id.IsCanary():
		return p.canaryScript(w)
	}
	return shell.Script{Commands: []shell.Line{w.Kops("rolling-update cluster").Add("--yes --instance-group-roles=%s", p.kopsRoles(id.Replaces()))}}
}

// savedPlan is the file of Terraform's plan, in the root module. It can hold secrets.
const savedPlan = "muster.tfplan"

// applyScript returns the commands that generate, patch if asked to, plan, check and apply a step.
func (p *Problem) applyScript(w Workspace, id StepID, patch bool) shell.Script {
	s := generateScript(w, id)
	if patch {
		s.Commands = append(s.Commands, shell.Command("muster patch terraform %s --yes", w.Dir))
	}
	step := w.Flags().Add("--target-dir %s --step %s", w.Dir, id).Flag("--terraform-module", w.Module)
	if p.WhyManual() != "" { // there is no run to take it from
		step = step.Add("--plan plan.yaml")
	}
	if strings.Contains(w.Module, " ") {
		s.Commands = append(s.Commands, shell.KeepSpaces())
	}
	terraform := shell.Command("terraform -chdir=%s", w.Root)
	s.Commands = append(s.Commands,
		shell.Capture("targets", shell.Command("muster terraform targets %s", step)),
		terraform.Add("plan -out=%s %s", savedPlan, shell.Fields("targets")),
		shell.Capture("changes", terraform.Add("show -json %s", savedPlan)),
		shell.Pipe("changes", shell.Command("muster terraform check - %s", step)),
		terraform.Add("apply %s", savedPlan))
	s.Cleanup = shell.Command("rm -f %s", w.Root+"/"+savedPlan)
	return s
}

// generateScript returns the command with which kOps writes the files that a step applies.
func generateScript(w Workspace, id StepID) shell.Script {
	w.LifecycleOverrides = kops.ProtectKeys(w.LifecycleOverrides)
	generate := func(binary string) shell.Line {
		return w.WithKops(binary).KopsUpdate().Add("--create-kube-config=false --target=terraform --out=%s", w.Dir)
	}
	switch {
	case id.Restores() != "":
		return shell.Script{
			Notes:    []string{"Generate with the kOps version that you used before the migration."},
			Commands: []shell.Line{generate(w.KopsBefore).Add("--allow-kops-downgrade")},
		}
	case id.CreatesLoadBalancer():
		return shell.Script{Notes: []string{"Generate with the kOps that last updated the cluster."}, Commands: []shell.Line{generate(w.KopsBefore)}}
	}
	return shell.Script{Commands: []shell.Line{generate(w.KopsBinary)}}
}

// needsPatch reports whether the files that kOps generates for a step lack the addresses of the load balancer.
func (p *Problem) needsPatch(w Workspace, id StepID) bool {
	if p.Cloud != cluster.AWS || p.Endpoints != Balancer || p.To == cluster.Gossip {
		return false
	}
	if id.Restores() != "" {
		return p.From == cluster.Hybrid || p.Upgrade
	}

	// A run may use another patch than its plan, and a stored plan may not name its own.
	return kops.PatchOf(cmp.Or(w.KopsVersion, p.MigratingKops())).Has(kops.TerraformLacksAddresses)
}

// proveScript returns a command for a worker of each group that fails unless it reaches every address.
func (p *Problem) proveScript(w Workspace) (s shell.Script) {
	ports := w.Ports
	if p.Endpoints == Addresses {
		ports = []int{443}
	} else if len(ports) == 0 {
		ports = []int{443, kops.ControllerPort}
	}
	addresses := lists.Map(w.Addresses, netip.Addr.String)
	if len(addresses) == 0 || len(w.Workers) == 0 {
		s.Notes = []string{"Run this for one NODE of each worker instance group, and for each private ADDRESS at which workers will reach the API."}
		addresses, w.Workers = []string{"ADDRESS"}, []Worker{{Node: "NODE"}}
	}
	var probes shell.Line
	for _, address := range addresses {
		for _, port := range ports {
			probes = shell.Chain(probes, shell.Command("nc -zw5 %s %s", address, port))
		}
	}
	probes = shell.Chain(probes, shell.Command("echo reached"))
	for _, worker := range w.Workers {
		pod := fmt.Sprintf(`{"spec":{"nodeName":%q,"hostNetwork":true,"tolerations":[{"operator":"Exists"}]}}`, worker.Node)
		s.Commands = append(s.Commands, w.Kubectl("-n kube-system run muster-prove --image=busybox --restart=Never --rm --attach --overrides=%s -- sh -c %s", pod, probes.String()))
	}
	return s
}

// canaryScript returns the commands that replace one worker of each group.
func (p *Problem) canaryScript(w Workspace) (s shell.Script) {
	if len(w.Workers) == 0 {
		s.Notes, w.Workers = []string{p.canaryHint()}, []Worker{{Instance: "NODE"}}
	}
	for _, worker := range w.Workers {
		s.Commands = append(s.Commands, w.Kops("delete instance %s", worker.Instance).Add("--yes"))
	}
	return s
}
