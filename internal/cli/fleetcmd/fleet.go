package fleetcmd

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
)

// NewFleet returns muster fleet.
func NewFleet(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fleet",
		Short: "Work on all clusters of one or several state stores",
		Long:  "Fleet does for many clusters what the commands of the same names do for one.\n\n" + console.ExitCodes,
	}
	cmd.AddCommand(newAudit(s), newPlan(s), newReconcile(s), newStatus(s), newPause(s), newResume(s), newApprove(s))
	return cmd
}
