package plan

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// commands returns a step's commands, with placeholders for the operator's workspace.
func (p *Problem) commands(id StepID) []string { return p.Commands(id, Workspace{}) }

// Commands returns the commands of a step with what is known of the operator's workspace filled in.
func (p *Problem) Commands(id StepID, w Workspace) []string {
	if p.Via == Lab {
		return []string{"the lab simulates this step"}
	}
	t, _ := p.stepByID(id) // an unknown step has no commands
	lines := t.how
	switch {
	case p.Via == Terraform && t.terraform != nil:
		lines = t.terraform(w.withPlaceholders(p))
	case t.updateFlags != nil && id.Restores() != "":
		lines = []string{"with your previous kOps (--kops-before): " + p.kopsUpdateLine(t.updateFlags...)}
	case t.updateFlags != nil:
		lines = []string{p.kopsUpdateLine(t.updateFlags...)}
	case lines == nil:
		return []string{"no command to type: muster reconcile cluster runs this step"}
	}
	if p.Via == Terraform && !p.Observable(id) && p.WhyManual() == "" {
		lines = append(lines, "# Muster cannot observe this step. When it is done, resume the run with --confirmed "+string(id))
	}
	return lines
}

// KopsArgs returns the arguments of the kops update that a step runs, or nil if it runs none.
func (p *Problem) KopsArgs(id StepID) []string {
	t, err := p.stepByID(id)
	if err != nil || t.updateFlags == nil {
		return nil
	}
	return kops.UpdateClusterArgs(p.Cluster, t.updateFlags...)
}

// kopsUpdateLine returns a kops update as the operator would type it.
func (p *Problem) kopsUpdateLine(flags ...string) string {
	return "kops " + strings.Join(kops.UpdateClusterArgs(p.Cluster, flags...), " ")
}

// rolesFlag returns the flag that limits a kops command to the workers or to the control plane.
func (p *Problem) rolesFlag(role cluster.Role) string {
	if role == cluster.RoleNode {
		return "--instance-group-roles=node"
	}
	return "--instance-group-roles=" + p.ControlPlaneRoles()
}

func (p *Problem) linesIfOnAWS(lines ...string) []string {
	if p.Cloud != cluster.AWS {
		return nil
	}
	return lines
}
