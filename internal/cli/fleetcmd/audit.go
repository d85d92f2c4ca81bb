package fleetcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/web"
	"github.com/muster-dev/muster/internal/shell"
)

var auditOutputs = []string{"table", "json", "csv", "html"}

func newAudit(s console.Streams) *cobra.Command {
	var (
		sel    selection
		output string
	)
	cmd := &cobra.Command{
		Use:   "audit [PATTERN...] --state URL",
		Short: "Show which clusters are ready to migrate, and what blocks the others",
		Long: `audit does the work of muster audit cluster --ready-for 1.37 and muster plan cluster
for every cluster, and prints a line for each. It changes nothing.

  blocked               the cluster has a blocker, or there is no safe plan
  migrating             a run is unfinished
  ready to migrate      there is a plan, and no blocker was found
  ready for kOps 1.37   you can upgrade the cluster to kOps 1.37 now
  unknown               something that decides the result was not observed
  unreadable            the spec or the state store could not be read

NODES is how many nodes the migration replaces, and TIME how long it takes. A ~
marks an estimate that is based on the spec alone.

PodDisruptionBudgets, pods and nodes are checked for the clusters that have a
context in $KUBECONFIG or ~/.kube/config. For the others, and with --no-probes,
the line says that they were not.

Exit codes: 0 all clusters are ready for kOps 1.37, 1 a state store, a spec or a
cloud could not be read, 2 bad input or no cluster matches, 3 not all are ready`,
		Example: "  muster fleet audit --state s3://kops-state --state gs://kops-dev\n  muster fleet audit 'ci-*' -l team=search --topology gossip,hybrid -o csv",
		RunE: func(cmd *cobra.Command, patterns []string) error {
			if err := console.CheckOutput(output, auditOutputs...); err != nil {
				return err
			}
			cfg, err := sel.open(cmd.Context(), s, patterns)
			if err != nil {
				return err
			}
			return auditFleet(cmd.Context(), s, cfg, output)
		},
	}
	sel.addTo(cmd)
	sel.addNoCloudFlag(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "table", "`format`: "+console.OrNone(auditOutputs))
	console.CompleteFlag(cmd, "output", auditOutputs...)
	return cmd
}

func auditFleet(ctx context.Context, s console.Streams, cfg inventory.Config, output string) error {
	rows, err := inventory.Take(ctx, cfg)
	if err != nil {
		return err
	}
	if len(rows) == 0 { // a mistyped selector must not pass for a fleet that is ready
		return console.Usagef("no cluster matches; list the clusters with: %s", shell.Command("muster get clusters --state %s", cfg.Stores[0].URL()))
	}
	switch output {
	case "json":
		err = console.WriteJSON(s.Out, map[string]any{"clusters": rows})
	case "csv":
		err = writeAuditCSV(s.Out, rows)
	case "html":
		_, err = fmt.Fprint(s.Out, web.Snapshot(rows, time.Now()))
	default:
		printAuditTable(s, rows)
	}
	if err != nil {
		return err
	}
	if failed := slices.DeleteFunc(slices.Clone(rows), func(r inventory.Row) bool { return r.Error == "" }); len(failed) > 0 {
		return fmt.Errorf("%d of %s could not be read completely", len(failed), console.Count(len(rows), "cluster", "clusters"))
	}
	if slices.ContainsFunc(rows, func(r inventory.Row) bool { return r.Status != inventory.Ready }) {
		return console.ErrFound
	}
	return nil
}
