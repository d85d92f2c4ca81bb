package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// commands returns a step's commands, with placeholders for the operator's workspace.
func (p *Problem) commands(id StepID) []string { return p.Commands(id, Workspace{}) }

// Commands returns the commands of a step with what is known of the operator's workspace filled in.
func (p *Problem) Commands(id StepID, w Workspace) []string {
	if p.Via == Lab {
		return []string{"the lab simulates this step"}
	}
	t, _ := p.stepByID(id) // an unknown step has no commands
	var confirm shell.Script
	if p.Via == Terraform && !p.Observable(id) && p.WhyManual() == "" {
		confirm.Notes = []string{"Muster cannot observe this step. When it is done, resume the run with --confirmed " + string(id)}
	}
	switch {
	case p.Via == Terraform && t.terraform != nil:
		return t.terraform(w.withPlaceholders(p)).Then(confirm).Lines()
	case t.updates != nil:
		return lists.Map(t.updates, p.kopsUpdateLine)
	case t.how == nil:
		return []string{"no command to type: muster reconcile cluster runs this step"}
	}
	return slices.Concat(t.how, confirm.Lines())
}

// kopsUpdateLine returns a kops update as the operator would type it.
func (p *Problem) kopsUpdateLine(u Update) string {
	line := shell.Command("kops %s", kops.ProtectArgs(u.With(p.LifecycleOverrides).Args(p.Cluster))).String()
	if u.Downgrade {
		return "with your previous kOps (--kops-before): " + line
	}
	return line
}

func (p *Problem) linesIfOnAWS(lines ...string) []string {
	if p.Cloud != cluster.AWS {
		return nil
	}
	return lines
}
