package migratecmd

import (
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// again returns the command that the operator types to go on. It names what a new process cannot find by itself.
func (m *migration) again() shell.Line { return m.againWith(0) }

// againWith is [migration.again] with another release of kOps than the flag has, unless that is 0.
func (m *migration) againWith(toKops kops.Release) shell.Line {
	line := m.Shell().Muster("migrate")
	line = line.Add("%s", cmdflags.Given(m.cmd, "kubeconfig", contextFlag, "accept", overridesFlag, "target-dir", terraformFlag, replaceCredentialsFlag))
	for _, name := range cmdflags.PlanFlags {
		switch {
		case name != cmdflags.ToKopsFlag || toKops == 0:
			line = line.Add("%s", cmdflags.Given(m.cmd, name))
		case !toKops.Has(kops.Gossip): // the other is the default
			line = line.Add("--%s %s", name, toKops)
		}
	}
	return line.Add("%s", m.answers.args())
}
