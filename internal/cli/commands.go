package cli

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/auditcmd"
	"github.com/muster-dev/muster/internal/cli/clustercmd"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/fleetcmd"
	"github.com/muster-dev/muster/internal/cli/gossipcmd"
	"github.com/muster-dev/muster/internal/cli/labcmd"
	"github.com/muster-dev/muster/internal/cli/migratecmd"
	"github.com/muster-dev/muster/internal/cli/plancmd"
	"github.com/muster-dev/muster/internal/cli/reportcmd"
)

// overview is what muster --help prints. It fits a screen of 80 by 24.
const overview = `Muster migrates a kOps cluster from gossip DNS to the DNS mode None, which kOps
1.37 requires.

  muster migrate [NAME]    Check, plan, ask, migrate. Run it again to continue.
  muster status [NAME]     Show the progress, and what to do next
  muster approve [NAME]    Approve the step that is waiting
  muster pause [NAME]      Pause the migration before its next action
  muster rollback [NAME]   Undo the migration
  muster trial [NAME]      Print the manifest of a small copy, to try it first
  muster explain ID        Explain a finding, such as MU712

One stage at a time:  audit, plan, rehearse, reconcile, report
Many clusters:        fleet, web
All commands:         muster help all
Flags of a command:   muster COMMAND --help
Questions and bugs:   https://github.com/muster-dev/muster/issues
`

// commandGroups returns the commands as muster help all lists them, the most used first.
func commandGroups(s console.Streams) []commandGroup {
	return []commandGroup{
		{"Migrate a cluster", []*cobra.Command{
			migratecmd.NewMigrate(s), migratecmd.NewStatus(s), migratecmd.NewApprove(s), migratecmd.NewPause(s), migratecmd.NewRollback(s), plancmd.NewTrial(s),
		}},
		{"One stage at a time", []*cobra.Command{
			auditcmd.NewAudit(s), plancmd.NewPlan(s), labcmd.NewRehearse(s), migratecmd.NewReconcile(s),
			reportcmd.NewReport(s), reportcmd.NewJournal(s), migratecmd.NewTerraform(s), migratecmd.NewPatch(s),
		}},
		{"Migrate and monitor many clusters", []*cobra.Command{fleetcmd.NewFleet(s), fleetcmd.NewWeb(s, migratecmd.CompleteCommands)}},
		{"Inspect a cluster", []*cobra.Command{
			auditcmd.NewDescribe(s), auditcmd.NewExplain(s), gossipcmd.NewGossip(s), auditcmd.NewIAM(s), migratecmd.NewProbe(s),
		}},
		{"Read and edit the kOps state store", []*cobra.Command{
			clustercmd.NewGet(s), clustercmd.NewCreate(s), clustercmd.NewEdit(s), clustercmd.NewReplace(s),
			clustercmd.NewExport(s), clustercmd.NewValidate(s),
		}},
		{"Set up Muster's optional node daemons", []*cobra.Command{
			clustercmd.NewInit(s), clustercmd.NewToken(s), clustercmd.NewInstall(s), clustercmd.NewUninstall(s),
		}},
		{"Practice on a simulated cluster", []*cobra.Command{labcmd.NewLab(s)}},
	}
}
