package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// runDry shows what a run would do.
func (o *reconcileOptions) runDry(ctx context.Context, s console.Streams, r openRun) error {
	d, err := o.preview(ctx, s, r)
	if err != nil {
		return err
	}
	if o.output == "json" {
		return cmp.Or(console.WriteJSON(s.Out, d.toJSON()), d.refusal())
	}

	d.print(s.Out, s.Width())
	return d.refusal()
}

// refusal returns the error of a run that would be refused, and nil for any other.
func (d dryRun) refusal() error {
	if d.Refused == "" {
		return nil
	}
	return console.Refusal{Err: errors.New(d.Refused)}
}

// preview returns what a run would do, and what keeps it from starting.
func (o *reconcileOptions) preview(ctx context.Context, s console.Streams, r openRun) (dryRun, error) {
	cfg := r.Config()
	wait := s.BeginWait("Working out what each step would do")
	defer wait.End()

	p, err := r.Preview(ctx, o.shadow)
	if err == nil {
		err = addSpecDiffs(ctx, &p.Preview, cfg)
	}

	d := dryRun{Preview: p, cfg: cfg, shadow: o.shadow, verbose: o.verbose, hasDryRunFlag: o.dryRun, wouldAsk: o.short && question.CanAsk(s)}
	d.operatorApplies = o.flags.OperatorApplies(cfg.Plan.Problem.Via)

	return d, err
}

// dryRun is a preview with what is needed to print it.
type dryRun struct {
	runner.Preview
	cfg             reconcile.Config
	shadow, verbose bool
	hasDryRunFlag   bool
	// wouldAsk means that the command asks the operator unless it has --dry-run or --yes.
	wouldAsk bool
	// operatorApplies means that the operator replaces the nodes.
	operatorApplies bool
}

// dryRunJSON is what a dry run prints as JSON.
type dryRunJSON struct {
	reconcile.Preview
	audit.Upgrade
	KopsPreview *preview.Summary `json:"kopsPreview,omitempty"`
	// Minutes and Replaces are the sums of the steps.
	Minutes  int `json:"minutes"`
	Replaces int `json:"replaces"`
	// Ready means that nothing is known to keep --yes from starting; Verdict says why in words.
	Ready   bool   `json:"ready"`
	Verdict string `json:"verdict,omitempty"`
	// Refusals is empty if --yes can start with the same credentials. Ready does not depend on their permissions.
	Refusals []refusal `json:"refusals"`
}

func (d dryRun) toJSON() dryRunJSON {
	h := d.Headline(d.cfg.Plan)
	out := dryRunJSON{Preview: d.Preview.Preview, Upgrade: d.Upgrade, KopsPreview: d.Kops, Minutes: h.Minutes, Replaces: h.Replaced.Total}
	out.Refusals = d.refusals()

	if d.Over == "" && d.Refused == "" {
		out.Verdict, out.Ready = d.verdict()
	}

	return out
}

// print writes the headline, the steps, what prevents a start, and the verdict.
func (d dryRun) print(w io.Writer, width int) {
	switch {
	case d.Over != "":
		fmt.Fprintf(w, "nothing to do: %s\n", d.Over)
		return
	case d.Refused != "": // which is the command's error
		d.printUnexpectedClusterChanges(w)
		return
	}

	d.printOpeningSummary(w)
	d.printSteps(w, width)
	findings.PrintImpact(w, width, d.Upgrade.Impact, d.verbose)
	fmt.Fprintln(w)
	d.printReadiness(w)
	verdict, _ := d.verdict()
	fmt.Fprintln(w, verdict)
}

// printSteps writes each step with its commands and changes, and what to expect of the upgrade.
func (d dryRun) printSteps(w io.Writer, width int) {
	for i, s := range d.Steps {
		fmt.Fprintln(w)
		d.printStep(w, s, i == 0)
	}
	statestore.PrintUpgrade(w, width, d.Upgrade)
}

func (d dryRun) describeTotals() string {
	h := d.Headline(d.cfg.Plan)
	return fmt.Sprintf("%s, about %s, %s replaced, %s",
		humanize.Count(h.Steps, "step"), humanize.Minutes(max(h.Minutes, 1)), humanize.Count(h.Replaced.Total, "node"), h.DescribeDowntime())
}

// printRollbackCaveats says where a rollback may do more, or less, than its totals suggest.
func (d dryRun) printRollbackCaveats(w io.Writer) {
	restores := slices.ContainsFunc(d.Steps, func(s reconcile.PreviewStep) bool { return s.ID.Restores() != "" })
	if restores && d.cfg.Plan.Problem.RollbackMayReplaceEarlierNodes() {
		fmt.Fprintln(w, "It also replaces nodes that were never migrated if the restored launch templates differ from theirs, such as in the image.")
	}

	if n := min(d.ExtraInstances, d.Headline(d.cfg.Plan).Replaced.Workers); n > 0 {
		fmt.Fprintf(w, "It launches no successor for %s, whose pods return to old workers that still run.\n", humanize.Count(n, "worker"))
	}

	for _, what := range d.cfg.Plan.LeftBehind(d.cfg.To) {
		fmt.Fprintf(w, "It does not remove %s.\n", what)
	}
}

func (d dryRun) printOpeningSummary(w io.Writer) {
	h := d.Headline(d.cfg.Plan)
	switch d.Direction {
	case journal.Back:
		fmt.Fprintf(w, "Dry run. %s: rollback to %s, %s.\n", d.Cluster, reconcile.DescribeTarget(d.cfg.To), d.describeTotals())
		d.printRollbackCaveats(w)
	case journal.Abort:
		fmt.Fprintf(w, "Dry run. %s: abort, %s to remove. Other steps are not undone.\n", d.Cluster, humanize.Count(h.Steps, "temporary change"))
		printUnlessEmpty(w, runstate.DescribeExtraAfterAbort(d.ExtraInstances))
	default:
		fmt.Fprintf(w, "Dry run. %s: %s.\n", d.Cluster, h)
		if all := len(d.cfg.Plan.Steps); h.Steps < all {
			fmt.Fprintf(w, "That is what is left of run %s: %d of %d steps are done. ", d.Run, all-h.Steps, all)
		}
		fmt.Fprintf(w, "Rollback is %s.\n", d.cfg.Plan.Headline().DescribeRollback())
		printUnlessEmpty(w, d.describeExtraInstances())
		printUnlessEmpty(w, describeTimes(d.cfg.Plan, len(d.cfg.Plan.Steps)-h.Steps+1))
		printUnlessEmpty(w, d.Window)
	}
}

// describeExtraInstances returns the sentence about extra instances and the soak, with the limits that the operator has set since the plan
// was made. It is empty unless Muster has yet to replace the workers.
func (d dryRun) describeExtraInstances() string {
	replacesWorkers := slices.ContainsFunc(d.Steps, func(s reconcile.PreviewStep) bool { return s.ID.ReplacesAll(cluster.RoleNode) })
	if !replacesWorkers || d.operatorApplies {
		return ""
	}

	p := d.cfg.Plan.Problem.ReplacedByMuster()
	p.SetSoak(new(d.Control.SoakTime(p.Soak())))

	return p.WithMaxAway(d.Control.Limit(p.Limit())).DescribeExtraInstances()
}

func printUnlessEmpty(w io.Writer, line string) {
	if line != "" {
		fmt.Fprintln(w, line)
	}
}

// printReadiness prints what must be true before the next step can start.
func (d dryRun) printReadiness(w io.Writer) {
	for _, c := range d.Checks {
		if d.shadow || c.Verdict != journal.Pass {
			fmt.Fprintln(w, formatCheckResultLine(reconcile.PreviewGate{GateResult: c}))
		}
	}

	d.printUnexpectedClusterChanges(w)
	for _, f := range d.Failing {
		fmt.Fprintf(w, "failing   %s\n", f)
	}

	if len(d.Failing) > 0 {
		fmt.Fprintf(w, "          %s\n", reconcile.FailureAdvice)
	}

	for _, what := range d.Missing {
		fmt.Fprintf(w, "missing   %s\n", what)
	}

	if d.Denied != "" {
		fmt.Fprintf(w, "denied    %s\n", d.Denied)
	}
	if r := d.Control.Abort; r != nil {
		fmt.Fprintf(w, "abort     requested %s; withdraw it with: %s\n", r, d.cfg.Shell.Muster("reconcile resume"))
	}
	if r := d.Control.Paused; r != nil {
		fmt.Fprintf(w, "paused    %s; end the pause with: %s\n", r, d.cfg.Shell.Muster("reconcile resume"))
	}
}

func (d dryRun) printUnexpectedClusterChanges(w io.Writer) {
	for _, line := range d.Changed {
		fmt.Fprintf(w, "changed   %s\n", line)
	}
}
