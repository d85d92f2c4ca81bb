package fleetcmd

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
)

// NewFleet returns the command muster fleet, which audits, plans and migrates many clusters.
func NewFleet(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fleet",
		Short: "Audit, plan and migrate many clusters",
		Long:  "fleet audits, plans and migrates the clusters of one or several state stores. It migrates them in batches, called waves.\n\n" + console.ExitCodes,
	}
	cmd.AddCommand(newAudit(s), newPlan(s), newReconcile(s), newStatus(s), newPause(s), newResume(s), newApprove(s))
	return cmd
}
