package migratecmd

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

// NewReconcile returns the command muster reconcile, which runs a migration plan, resumes it, or rolls it back.
func NewReconcile(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reconcile cluster NAME | lab",
		Short: "Run a migration plan, resume it, or roll it back",
		Long: `reconcile runs a plan that muster plan wrote, one action at a time. After each action
it runs checks, and continues only if they pass: a check that fails or cannot be
evaluated stops the run. Every action is recorded in a journal in the state store,
so the same command resumes a run that was stopped, interrupted or killed.

  muster plan cluster atlas.k8s.local --to none -o plan.yaml
  muster reconcile cluster atlas.k8s.local --plan plan.yaml          a dry run
  muster reconcile cluster atlas.k8s.local --plan plan.yaml --yes    starts the run
  muster reconcile cluster atlas.k8s.local --yes                     resumes it
  muster status atlas.k8s.local

Some steps wait for approval: see muster approve. With --wait=false, or
without a terminal, the run exits with code 3 there and at a pause, and prints the
command to type. Nothing has failed.

` + console.ExitCodes,
	}

	cmd.AddCommand(newReconcileCluster(s), newReconcileLab(s), NewPause(s), newReconcileResume(s), newReconcileLimit(s),
		newReconcileAbort(s), newReconcileUnlock(s), newReconcileCleanup(s), newReconcileSpecChanges(s), newReconcileSavedEdits(s))
	return cmd
}

func newReconcileCluster(s console.Streams) *cobra.Command {
	var o reconcileOptions
	cmd := &cobra.Command{
		Use:   "cluster NAME [--plan FILE] [--yes]",
		Short: "Run a plan on a cluster, or resume the run in progress",
		Long: `cluster runs a plan on a cluster in the state store. Without --plan it resumes the
run in progress.

Without --yes it is a dry run: it lists the remaining steps with their commands, the
resources that they change and the instances that they replace. A dry run changes
nothing and needs only read-only credentials. --shadow also evaluates each check once.

Every start verifies that the kubeconfig, the cloud account and the state store belong
to the cluster (exit 2 if not). A run remembers its flags; those that you pass win.

Muster refuses a plan (exit 4) if the cluster has changed since the plan was made, or
if it cannot run the plan on this cloud. It stops (exit 1) if something else changes
the cluster during the run. A lock in the state store keeps a second process from
running at the same time (exit 5). A run that does not wait exits when it needs
approval or is paused (exit 3).

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			return o.runPlan(cmd, s, journal.Forward, "")
		},
	}

	o.Flags.AddTo(cmd)
	o.addPlanFlags(cmd)
	o.addAcceptFlag(cmd)
	o.until.AddTo(cmd)
	o.toKops.AddTo(cmd, "refuse a plan that is not for this `release` of kOps")
	o.addExecutorFlags(cmd)
	groupFlags(cmd)

	return cmd
}

func newReconcileLab(s console.Streams) *cobra.Command {
	var o reconcileOptions
	cmd := &cobra.Command{
		Use:   "lab --dir DIR [--plan FILE] [--yes]",
		Short: "Run a plan on a lab that muster lab up has started",
		Long: `lab runs a plan that was made with --via lab on a lab, a simulated cluster that muster
lab up has started. The lock and the journal are kept in the lab's directory.

  muster lab up -f cluster.yaml
  muster plan -f cluster.yaml --via lab -o plan.yaml
  muster reconcile lab --plan plan.yaml --yes

` + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			return o.runPlan(cmd, s, journal.Forward, "")
		},
	}

	cmd.Flags().StringVar(&o.Dir, "dir", labctl.DefaultDir(), "the lab's `directory`")
	o.addPlanFlags(cmd)
	return cmd
}

func newReconcileAbort(s console.Streams) *cobra.Command {
	var o reconcileOptions
	var why string
	cmd := &cobra.Command{
		Use:   "abort NAME [--yes]",
		Short: "End a run and remove its temporary changes",
		Long: `abort ends a run and removes its temporary changes, such as the temporary IAM policy.
It does not undo other steps; for that, see muster rollback. If a node
still needs a temporary change, the abort is refused (exit 4) and removes nothing.

If another process is running the plan, it aborts after its current action.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			asked, err := o.requestAbort(cmd.Context(), s, why)
			if asked || err != nil {
				return err
			}
			return o.runPlan(cmd, s, journal.Abort, "")
		},
	}

	o.runFlags.AddTo(cmd)
	o.addCommonFlags(cmd)
	o.addExecutorFlags(cmd)
	cmd.Flags().StringVar(&why, "why", "", "the `reason`, for the journal")
	groupFlags(cmd)
	console.ShortHelp(cmd, "state", "yes", "why", "context")

	return cmd
}
