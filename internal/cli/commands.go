//go:build !demo

package cli

import (
	"errors"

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
	"github.com/muster-dev/muster/internal/kube"
)

// commandGroups returns the commands as --help lists them, the most used first.
func commandGroups(s console.Streams) []commandGroup {
	return []commandGroup{
		{"Migrate a cluster", []*cobra.Command{migratecmd.NewMigrate(s), migratecmd.NewStatus(s), migratecmd.NewApprove(s), migratecmd.NewRollback(s)}},
		{"One stage at a time", []*cobra.Command{
			auditcmd.NewAudit(s), plancmd.NewPlan(s), labcmd.NewRehearse(s), migratecmd.NewReconcile(s),
			reportcmd.NewReport(s), reportcmd.NewJournal(s), migratecmd.NewTerraform(s), migratecmd.NewPatch(s),
		}},
		{"Migrate and monitor many clusters", []*cobra.Command{fleetcmd.NewFleet(s), fleetcmd.NewWeb(s)}},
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

func isKubeconfigError(err error) bool { return errors.As(err, new(*kube.ConfigError)) }
