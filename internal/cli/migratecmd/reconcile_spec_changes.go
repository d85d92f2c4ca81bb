package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

func newReconcileSpecChanges(s console.Streams) *cobra.Command {
	var (
		run reconcileOptions
		o   cmdflags.SpecChanges
	)

	cmd := &cobra.Command{
		Use:   "spec-changes NAME [-f MANIFEST]",
		Short: "Print a run's changes to the spec, for a copy in git or in Terraform",
		Long: `spec-changes prints what the cluster's run changes in the specs of the cluster and
its instance groups; after a rollback, the reverse. It always has the edits that
keep changes made by hand, if you chose any. Make the same change wherever you keep
the spec. Otherwise the next kops replace, or the next apply of
terraform-provider-kops, undoes it. The command changes nothing.

  muster reconcile spec-changes atlas.k8s.local
  muster reconcile spec-changes atlas.k8s.local -o hcl
  muster reconcile spec-changes atlas.k8s.local -f cluster.yaml > spec.patch

With -f it prints a diff for git apply, and exits with code 3 unless the manifests
have every change.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := run.Resolve(cmd, args); err != nil {
				return err
			}
			if o.Format == "" {
				return console.Usagef("-o is empty; want yaml, hcl or diff")
			}

			chosen := o
			if len(o.Files) > 0 && o.Format == cmdflags.AsDefault {
				chosen.Format = cmdflags.AsDiff
			}

			if err := chosen.ChooseFormat("-o"); err != nil {
				return err
			}

			changes, err := run.readSpecChanges(cmd.Context(), s)
			if err != nil {
				return err
			}

			printed, err := chosen.Print(cmd.Context(), s, changes)
			lackChanges := printed || len(changes.Pending) > 0
			if err == nil && chosen.Format == cmdflags.AsDiff && lackChanges {
				return console.Findings{Err: errors.New("the manifests lack changes of the run, which kops replace would undo")}
			}

			return err
		},
	}

	run.Flags.AddTo(cmd)
	cmd.Flags().StringVar(&run.plan, "plan", "", "plan `file` (default: the plan of the cluster's run)")
	cmd.Flags().StringArrayVarP(&o.Files, "filename", "f", nil, "your `manifest`, to print a diff of; repeatable")
	cmd.Flags().StringVarP(&o.Format, "output", "o", cmdflags.AsDefault, "`format`: yaml, hcl (terraform-provider-kops), diff, or auto: diff with -f, else yaml")
	console.CompleteFlag(cmd, "output", cmdflags.AsDefault, cmdflags.AsYAML, cmdflags.AsHCL, cmdflags.AsDiff)

	return cmd
}

// readSpecChanges returns the spec changes of the plan of --plan, or of the cluster's run.
func (o *reconcileOptions) readSpecChanges(ctx context.Context, s console.Streams) (specchange.Changes, error) {
	st, err := o.Open(ctx, s)
	if err != nil {
		return specchange.Changes{}, err
	}

	past, err := o.readHistory(ctx, s, st)
	if err != nil {
		return specchange.Changes{}, err
	}

	file := past.Plan
	now, err := readCurrentSpec(ctx, st, o.Name)
	if err != nil {
		return specchange.Changes{}, err
	}

	agreement, err := runner.ReadAgreement(ctx, st, file)
	if err != nil {
		return specchange.Changes{}, err
	}

	changes, err := specchange.AfterRollback(file.Plan, stepsKept(file, past.Status), now)
	for _, edit := range slices.Backward(agreement.Edits) {
		changes = changes.With(edit.Group, edit.Fields)
	}

	return changes, err
}

// stepsKept returns how many steps of a plan remain applied once its run ends: all, or fewer after a rollback or abort. A copy of
// the spec has to keep the Classic Load Balancer in service until the run has reached its deletion.
func stepsKept(file plan.File, at runstate.Status) int {
	switch at.Pass.Direction {
	case journal.Back:
		return at.Pass.After
	case journal.Abort:
		return at.Reached
	}

	if last := len(file.Steps); at.Reached < last && file.Steps[last-1].ID.DeletesLoadBalancer() {
		return last - 1
	}

	return len(file.Steps)
}

func readCurrentSpec(ctx context.Context, st store.Store, name string) (specchange.Current, error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()

	stored, err := store.Read(ctx, st, name)
	if err != nil {
		return specchange.Current{}, err
	}

	parsed, err := stored.Parse()
	return specchange.Current{Spec: parsed, Manifest: stored.Manifest()}, err
}

// remindOfSpecChanges prints the account of a run that has ended, and says so if the run has edited the spec. reached is the step that it
// had reached before this command.
func (o *reconcileOptions) remindOfSpecChanges(w io.Writer, r reconcile.Result, cfg reconcile.Config, reached int) {
	steps := cfg.Plan.Steps
	switch r.Ended {
	case runstate.EndedDone: // all steps count
	case runstate.EndedRolledBack:
		steps = steps[cfg.To:max(cfg.To, reached)]
	case runstate.EndedAborted:
		steps = steps[:r.Reached]
	default:
		return
	}

	for _, line := range append(r.Account.Lines(runstate.MostOnAScreen), r.Account.Reminder(o.Shell(), runstate.RunID(cfg.Plan))...) {
		fmt.Fprintln(w, line)
	}
	if editsSpec(cfg.Plan.Problem, steps) || len(r.Account.Kept) > 0 {
		fmt.Fprintln(w, reconcile.SpecChangeNotice(o.Shell()))
	}
}

// editsSpec reports whether some steps of a plan change the spec of a real cluster.
func editsSpec(p plan.Problem, steps []plan.Planned) bool {
	return p.Via != plan.Lab && slices.ContainsFunc(steps, func(s plan.Planned) bool { return s.ID.EditsSpec() })
}
