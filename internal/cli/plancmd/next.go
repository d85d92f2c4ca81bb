package plancmd

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// nextCommands has the arguments from which the command to type after a plan is made.
type nextCommands struct {
	manifest  shell.Line // the -f flags of muster plan; empty for muster plan cluster
	cluster   shell.Line // the name, the state store and the context
	planFlags shell.Line // those that were given
}

// newNextCommands returns the arguments for the commands after muster plan cluster.
func newNextCommands(cmd *cobra.Command, flags statestore.Flags) nextCommands {
	return nextCommands{cluster: flags.Shell().Args().Add("%s", cmdflags.Given(cmd, "kubeconfig", "context")), planFlags: cmdflags.Given(cmd, cmdflags.PlanFlags...)}
}

// afterText returns what to do after a plan that was not saved.
func (n nextCommands) afterText(p plan.Problem) string {
	if n.manifest.IsZero() && p.To == cluster.None && p.Via != plan.Lab {
		return shell.Command("muster migrate %s %s", n.cluster, n.planFlags).String()
	}
	return "add -o plan.yaml to save the plan, or --explain STEP for details"
}

// afterFile returns the command that takes the plan in a file, and changes nothing. It is empty if there is none.
func (n nextCommands) afterFile(p plan.Problem, path string) string {
	switch {
	case p.Via != plan.Lab && n.manifest.IsZero():
		return shell.Command("muster reconcile cluster %s --plan %s", n.cluster, path).String()
	case p.To == cluster.Gossip: // which a lab does not simulate
		return ""
	case p.Via == plan.Lab:
		return shell.Command("muster reconcile lab --plan %s", path).String() + ", with the same --dir as muster lab up"
	}
	return shell.Command("muster rehearse %s --plan %s", n.manifest, path).String()
}
