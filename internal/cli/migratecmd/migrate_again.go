package migratecmd

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/shell"
)

// unrepeatedFlags say which cluster is meant and whether the command acts, which a printed command says itself.
var unrepeatedFlags = []string{"name", "state", "dry-run", "yes", "verbose", runFlag}

// again returns the command as the operator has typed it, with the answers as flags, and without --yes.
func (m *migration) again() shell.Line { return m.againWith(0) }

// againWith is [migration.again] with another release of kOps than the flag has, unless that is 0.
func (m *migration) againWith(toKops kops.Release) shell.Line {
	line, answers := m.Shell().Muster("migrate"), m.answers
	if toKops == 0 {
		return line.Add("%s", m.typedFlags()).Add("%s", answers.args())
	}

	if !toKops.Has(kops.Gossip) { // the other is the default
		line = line.Add("--%s %s", cmdflags.ToKopsFlag, toKops)
	}
	answers.toKops = 0
	return line.Add("%s", m.typedFlags(cmdflags.ToKopsFlag)).Add("%s", answers.args())
}

// typedFlags returns the flags that the operator has typed, except for some and for [unrepeatedFlags].
func (m *migration) typedFlags(omitted ...string) (args shell.Line) {
	names := slices.Clone(cmdflags.PlanFlags)
	m.cmd.Flags().Visit(func(f *pflag.Flag) { names = lists.Union(names, []string{f.Name}) })

	for _, name := range names {
		if f := m.cmd.Flag(name); f.Changed && !slices.Contains(omitted, name) && !slices.Contains(unrepeatedFlags, name) {
			args = args.Add("%s", repeatFlag(f))
		}
	}

	return args
}

// startCommand returns the command that starts a plan, and no other. It has --yes unless it would ask the operator.
func (m *migration) startCommand(file plan.File) shell.Line {
	command := m.again().Add("--%s %s", runFlag, runstate.RunID(file))
	if !m.yes && question.CanAsk(m.s) {
		return command
	}

	return command.Add("--yes")
}

// repeatFlag returns a flag as it was given. A value that may contain a secret is replaced by its name, for the operator to fill in.
func repeatFlag(f *pflag.Flag) (args shell.Line) {
	values := []string{f.Value.String()}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}

	for _, v := range values {
		hasArguments := flagKinds[f.Name] == commandLine && len(strings.Fields(v)) > 1 // nothing tells whether one is a secret
		switch {
		case hasArguments, redact.FlagMayHaveSecret(placeholder(f), v):
			args = args.Add("--%s %s", f.Name, strings.ToUpper(placeholder(f)))
		case v != "" && v == f.NoOptDefVal:
			args = args.Add("--%s", f.Name)
		default:
			args = args.Add("%s", formatFlag(f, []string{v}))
		}
	}

	return args
}
