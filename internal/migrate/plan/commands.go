package plan

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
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
	case t.updates != nil:
		lines = lists.Map(t.updates, p.kopsUpdateLine)
	case lines == nil:
		return []string{"no command to type: muster reconcile cluster runs this step"}
	}
	if p.Via == Terraform && !p.Observable(id) && p.WhyManual() == "" {
		lines = append(lines, "# Muster cannot observe this step. When it is done, resume the run with --confirmed "+string(id))
	}
	return lines
}

// kopsUpdateLine returns a kops update as the operator would type it.
func (p *Problem) kopsUpdateLine(u Update) string {
	line := "kops " + strings.Join(u.Args(p.Cluster), " ")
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
