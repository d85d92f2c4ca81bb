package plancmd

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// nextCommands has the arguments from which the command to type after a plan is made.
type nextCommands struct {
	manifest  string // the -f flags of muster plan; empty for muster plan cluster
	cluster   string // the name, the state store and the context
	planFlags string // those that were given, each after a space
}

// newNextCommands returns the arguments for the commands after muster plan cluster.
func newNextCommands(cmd *cobra.Command, flags statestore.Flags) nextCommands {
	return nextCommands{cluster: flags.Args() + givenFlags(cmd, "kubeconfig", "context"), planFlags: givenFlags(cmd, cmdflags.PlanFlags...)}
}

// givenFlags returns those of the named flags that the command line has, each after a space.
func givenFlags(cmd *cobra.Command, names ...string) (args string) {
	for _, name := range names {
		switch f := cmd.Flag(name); {
		case !f.Changed, f.Value.String() == f.DefValue:
		case f.NoOptDefVal != "":
			args += " --" + name
		default:
			args += " --" + name + " " + console.Quote(f.Value.String())
		}
	}
	return args
}

// afterText returns what to do after a plan that was not saved.
func (n nextCommands) afterText(p plan.Problem) string {
	if n.manifest == "" && p.To == cluster.None && p.Via != plan.Lab {
		return "muster migrate " + n.cluster + n.planFlags
	}
	return "add -o plan.yaml to save the plan, or --explain STEP for details"
}

// afterFile returns the command that takes the plan in a file, and changes nothing. It is empty if there is none.
func (n nextCommands) afterFile(p plan.Problem, path string) string {
	file := " --plan " + console.Quote(path)
	switch {
	case p.Via != plan.Lab && n.manifest == "":
		return "muster reconcile cluster " + n.cluster + file
	case p.To == cluster.Gossip: // which a lab does not simulate
		return ""
	case p.Via == plan.Lab:
		return "muster reconcile lab" + file + ", with the same --dir as muster lab up"
	}
	return "muster rehearse " + n.manifest + file
}
