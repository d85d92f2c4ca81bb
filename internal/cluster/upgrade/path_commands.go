package upgrade

import (
	"fmt"

	"github.com/muster-dev/muster/internal/kops"
)

// editCommand returns the command that sets the Kubernetes version.
func (s Start) editCommand(r kops.Release, version string) string {
	if !r.Has(kops.EditSetFlag) {
		return fmt.Sprintf("kops edit cluster --name %s   # set kubernetesVersion: %s", s.Cluster.Name, version)
	}
	return fmt.Sprintf("kops edit cluster --name %s --set spec.kubernetesVersion=%s", s.Cluster.Name, version)
}

// applyCommands returns the commands that apply the spec and replace the nodes (v1.36.2:docs/tutorial/upgrading-kubernetes.md).
func (s Start) applyCommands(controlPlaneFirst bool) []string {
	kops := func(verb, flags string) string {
		return fmt.Sprintf("kops %s cluster --name %s %s", verb, s.Cluster.Name, flags)
	}
	render, roll := kops("update", "--target terraform --out ."), kops("rolling-update", "--yes")
	switch terraform := s.Spec.UsesTerraform(); {
	case terraform && controlPlaneFirst: // kops reconcile refuses Terraform
		return []string{
			render, "terraform apply -target=RESOURCE   # one -target for each control-plane group in terraform state list",
			kops("rolling-update", "--instance-group-roles control-plane,apiserver --yes"), "terraform apply", roll,
		}
	case terraform:
		return []string{render, "terraform apply", roll}
	case controlPlaneFirst:
		return []string{kops("reconcile", "--yes")}
	}
	return []string{kops("update", "--yes"), roll}
}

// CommandPatterns groups consecutive stages with the same procedure, and yields a heading and the commands of each
// group's first stage.
func (p *Path) CommandPatterns(yield func(heading string, commands []string) bool) {
	for first, end := 0, 0; first < len(p.Stages); first = end {
		for end < len(p.Stages) && p.Stages[end].ControlPlaneFirst == p.Stages[first].ControlPlaneFirst {
			end++
		}
		heading := fmt.Sprintf("Stage %d, with kOps %s", first+1, p.Stages[first].KopsVersion)
		if end > first+1 {
			heading += fmt.Sprintf(", and likewise up to stage %d", end)
		}
		if !yield(heading+":", p.Stages[first].Commands) {
			return
		}
	}
}
