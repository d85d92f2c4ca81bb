package upgrade

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// script returns the commands of a stage.
func (s Start) script(t shell.Target, stage Stage, from, to kops.Versions) (script shell.Script) {
	switch edit := t.Kops("edit cluster"); {
	case to.Kubernetes == from.Kubernetes:
	case to.Kops.Has(kops.EditSetFlag):
		script.Commands = []shell.Line{edit.Add("--set spec.kubernetesVersion=%s", stage.KubernetesVersion)}
	default:
		script = shell.Script{Notes: []string{"In the editor, set kubernetesVersion to " + stage.KubernetesVersion}, Commands: []shell.Line{edit}}
	}
	return script.Then(s.applyScript(t, to.Kops, stage.ControlPlaneFirst))
}

// applyScript returns the commands that apply the spec and replace the nodes (v1.36.2:docs/tutorial/upgrading-kubernetes.md).
func (s Start) applyScript(t shell.Target, r kops.Release, controlPlaneFirst bool) shell.Script {
	update, roll := s.Spec.UpdateCommands(t, r), t.Kops("rolling-update cluster")
	switch {
	case controlPlaneFirst && s.Spec.UsesTerraform(): // kops reconcile refuses Terraform
		return shell.Script{
			Notes: []string{"Give one -target for each control-plane group in terraform state list"},
			Commands: append(slices.Insert(update, len(update)-1,
				shell.Command("terraform apply -target=RESOURCE"), roll.Add("--instance-group-roles control-plane,apiserver --yes")), roll.Add("--yes")),
		}
	case controlPlaneFirst:
		return shell.Script{Commands: s.Spec.ReconcileCommands(t)}
	}
	return shell.Script{Commands: append(update, roll.Add("--yes"))}
}

// CommandPatterns groups consecutive stages with the same procedure, and yields a heading and the lines of a script
// for each group's first stage, in which kops is named after its version.
func (p *Path) CommandPatterns(yield func(heading string, commands []string) bool) {
	for first, end := 0, 0; first < len(p.Stages); first = end {
		for end < len(p.Stages) && p.Stages[end].ControlPlaneFirst == p.Stages[first].ControlPlaneFirst {
			end++
		}
		heading := fmt.Sprintf("Stage %d, with kOps %s", first+1, p.Stages[first].KopsVersion)
		if end > first+1 {
			heading += fmt.Sprintf(", and likewise up to stage %d", end)
		}
		if !yield(heading+":", p.Stages[first].script.Lines()) {
			return
		}
	}
}
