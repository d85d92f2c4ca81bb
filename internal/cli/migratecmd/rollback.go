package migratecmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// NewRollback returns the command muster rollback.
func NewRollback(s console.Streams) *cobra.Command {
	o := reconcileOptions{downloads: new(kopsDownloads)}
	var to string
	cmd := &cobra.Command{
		Use:   "rollback [NAME] [--to STEP] [--yes]",
		Short: "Undo a run, completely or back to one of its steps",
		Long: `rollback undoes a run, completely or back to one of its steps. It plans the rollback
from the cluster's current state, with the same safety checks as muster plan, and
replaces the nodes that the run has migrated. To resume a rollback that has stopped,
run the same command again.

In a terminal, muster rollback shows the rollback and asks before it starts. Without a
terminal, with redirected output, or with -o json, it does not ask: it is a dry run
unless you pass --yes.

It keeps a node whose pods cannot run elsewhere, and asks, or exits with 1.

It needs the kOps that managed the cluster before, and can download it.

If every possible rollback would cut a node off from the API, it is refused (exit 4).

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			if o.yes && o.dryRun {
				return errYesAndDryRun
			}

			if !o.yes && !s.PrintsToTerminal() {
				s.In = strings.NewReader("") // the operator does not see the rollback, and so cannot agree to it
			}

			flagsDecide := o.yes || o.dryRun || o.output == "json"
			o.asks = !flagsDecide && question.CanAsk(s)

			if !cmd.Flags().Changed("to") {
				at, err := o.readRunState(cmd.Context(), s)
				if err != nil {
					return err
				}
				if pass := at.status.Pass; pass.Direction == journal.Back && pass.Done < len(pass.Steps) {
					to = fmt.Sprint(pass.After)
				}
			}
			return o.runPlan(cmd, s, journal.Back, to)
		},
	}

	o.runFlags.AddTo(cmd)
	o.addCommonFlags(cmd)
	o.addExecutorFlags(cmd)
	o.addAcceptFlag(cmd)
	o.downloads.addTo(cmd)
	cmd.Flags().StringVar(&to, "to", "0", "the last `step` to keep, by number or ID; 0 undoes all steps, and an unfinished rollback keeps its own")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only show the rollback, also in a terminal")
	cmd.Flags().Lookup("yes").Usage = "roll back without asking"
	groupFlags(cmd)
	console.ShortHelp(cmd, "state", "dry-run", "yes", "to", "download-kops", "verbose")

	return cmd
}

// askAndRollBack shows a rollback, and runs it if the operator types the cluster's name. Otherwise it returns the error of declined.
func (o *reconcileOptions) askAndRollBack(cmd *cobra.Command, s console.Streams, r openRun, declined func() error) error {
	ctx := cmd.Context()
	d, err := o.preview(ctx, s, r)
	if err != nil {
		return err
	}

	if d.Over != "" || d.Refused != "" {
		d.print(s.Out, s.Width())
		return d.refusal()
	}

	o.printRollbackProposal(besideQuestion(s), s.Width(), d)
	// Other problems do not keep the question from being asked: a cluster that needs a rollback may well fail its checks.
	if len(d.Missing) > 0 {
		why, _ := d.verdict()
		return console.Usagef("%s", why)
	}

	if agreed, err := askForName(ctx, s, o.Name, "roll back"); !agreed {
		return cmp.Or(err, declined())
	}

	return o.runRollback(cmd, s, r, r.ConsentTo(d.Preview))
}

// runRollback runs a rollback that the operator has agreed to, and asks about the workloads that stop it.
func (o *reconcileOptions) runRollback(cmd *cobra.Command, s console.Streams, r openRun, consent runner.Consent) error {
	ctx, cfg := cmd.Context(), r.Config()
	result, err := o.runAcrossLogins(ctx, s, r, consent)
	if !o.asksAboutWorkloads(s, result, err) {
		return o.finish(ctx, s, r, result, err)
	}

	shown, err := o.askAboutWorkloads(ctx, s, result, cfg)
	if err != nil {
		return err
	}

	resumed, err := o.openRun(cmd, s, runner.Request{History: shown, Store: cfg.Store, Direction: journal.Back, To: cfg.To})
	if err != nil {
		return asUnfinished(err)
	}
	defer resumed.Close()

	resumed.history.Status.Reached = r.history.Status.Reached // the last screen is about the whole rollback

	return asUnfinished(o.runRollback(cmd, s, resumed, resumed.Consent()))
}

// printRollbackProposal prints the steps first, so that the totals and the problems are on the screen with the question.
func (o *reconcileOptions) printRollbackProposal(w io.Writer, width int, d dryRun) {
	if d.verbose {
		d.printSteps(w, width)
	} else {
		for _, s := range d.Steps {
			fmt.Fprintln(w, strings.Join(append([]string{fmt.Sprintf("%3d  %s", s.Number, s.Title)}, s.Advice...), "\n       "))
		}
		details := o.commands().Rollback()
		if d.cfg.To > 0 {
			details = details.Add("--to %s", d.cfg.To)
		}
		fmt.Fprintf(w, "To see every command and resource: %s\n", details.Add("--dry-run"))
	}

	fmt.Fprintf(w, "\nThe rollback returns %s to %s.\nIt has %s.\n", d.Cluster, reconcile.DescribeTarget(d.cfg.To), d.describeTotals())
	d.printRollbackCaveats(w)
	d.printReadiness(w)
	fmt.Fprintln(w)
}
