package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/labrun"
	"github.com/muster-dev/muster/internal/cli/release"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/shell"
)

// runPlan runs a plan in one direction, or does a dry run of it.
func (o *reconcileOptions) runPlan(cmd *cobra.Command, s console.Streams, d journal.Direction, to string) error {
	ctx := cmd.Context()
	if err := console.CheckOutput(o.output, "text", "json"); err != nil {
		return err
	}
	if err := o.parseSettings(cmd); err != nil {
		return err
	}

	st, err := o.Open(ctx, s)
	if err != nil {
		return err
	}

	o.accepted, err = findings.ReadAccepted(ctx, s, o.accept...)
	if err != nil {
		return err
	}

	h, err := o.readHistory(ctx, s, st)
	if err != nil {
		return err
	}

	file := h.Plan
	if want := kops.Release(o.toKops); want != 0 && want != file.Problem.Release() {
		return console.Usagef("--%s %s, but the plan is for kOps %s; pass that flag to muster plan, and run its plan", cmdflags.ToKopsFlag, want, file.Problem.Release())
	}
	if d == journal.Forward && h.Status.Over == runstate.EndedDone {
		return o.reportNothingToDo(s)
	}

	request := runner.Request{History: h, Store: st, Direction: d, DryRun: o.isDryRun(), ListsRefusal: true}
	if d == journal.Back && to != "0" {
		step, err := file.FindStep(to)
		if err != nil {
			return console.Usagef("--to: %w", err)
		}
		request.To = step.Number
	}

	if err := o.findKopsForRollback(ctx, s, request); err != nil {
		return err
	}

	r, err := o.openRun(cmd, s, request)
	if blocked, ok := errors.AsType[*runner.BlockedError](err); ok {
		findings.WarnOfOtherSubjects(s.Err, o.accepted, blocked.Verdict.Report.Findings)
		o.printEntries(s, &blocked.Verdict)
	}

	if err != nil {
		return o.reportFailedCheck(s, request, err)
	}
	defer r.Close()

	if request.DryRun {
		defer o.printEntries(s, r.Verdict())
		return o.runDry(ctx, s, r)
	}
	if o.asks {
		return o.askAndRollBack(cmd, s, r, func() error { return nil })
	}

	statestore.PrintUpgrade(s.Err, console.PageWidth, r.Upgrade())
	findings.PrintImpact(s.Err, console.PageWidth, r.Upgrade().Impact, o.verbose)
	result, err := o.runAcrossLogins(ctx, s, r, r.Consent())
	return o.finish(ctx, s, r, result, err)
}

// An openRun is a runner, with the history from which its flags were restored.
type openRun struct {
	*runner.Runner
	history history
	// start is the command that begins the run, if the one that resumes it would not.
	start shell.Line
}

// openRun adds the flags that are in effect to a request, and opens it. That changes nothing. The caller closes the run.
func (o *reconcileOptions) openRun(cmd *cobra.Command, s console.Streams, q runner.Request) (r openRun, err error) {
	r.history = withLocalFlags(q.History)
	q.Gates, err = o.restoreFlags(cmd.Context(), s, r.history, q.Direction, q.DryRun)
	if err != nil {
		return r, err
	}

	q.Lab, err = labrun.Open(o.Dir, q.History.Plan)
	if err != nil {
		return r, err
	}

	q.FloatingIPs, err = o.flags.list.resolve(release.Current())
	if err != nil {
		return r, err
	}

	q.Options, q.ReplaceCredentials, q.Accepted = o.flags.Options, o.replaceCredentials, o.accepted
	q.Owner, q.BinaryVersion, q.Shell, q.State = lock.Self(), daemon.Version(), o.Shell(), o.State

	q.Wait, q.Until = o.wait, o.until.Time
	if !cmd.Flags().Changed("wait") {
		q.Wait = console.IsTerminal(s.Err)
	}

	if err := awaitLoginIfEnded(cmd.Context(), s, q.Wait && !q.DryRun); err != nil {
		return r, err
	}

	checks := checkReporter{o.reporter(s), s.BeginWait("Checking the cluster")}
	defer checks.wait.End()
	r.Runner, err = runner.Open(cmd.Context(), q, runner.BackendsOf(cmd.Context()), checks)
	if err != nil {
		return r, err
	}
	return r, o.flags.keepContext(r.Config().Shell.Context)
}

// A reporter prints what the runner finds while it verifies a cluster.
type reporter struct {
	w        io.Writer
	warnings *[]string
}

func (o *reconcileOptions) reporter(s console.Streams) reporter { return reporter{s.Err, &o.warnings} }

func (r reporter) Say(line string)           { fmt.Fprintln(r.w, line) }
func (r reporter) Audited(v verdict.Verdict) { findings.Warn(r.w, v) }

func (r reporter) Warn(text string) {
	console.Warnf(r.w, "%s", text)
	*r.warnings = append(*r.warnings, text)
}

// A checkReporter is a reporter that also shows what the runner is waiting for.
type checkReporter struct {
	reporter
	wait *console.Wait
}

func (r checkReporter) Busy(doing string) { r.wait.Show(doing) }

// finish prints how a run has ended, and returns the error that the exit code comes from.
func (o *reconcileOptions) finish(ctx context.Context, s console.Streams, r openRun, result reconcile.Result, err error) error {
	if _, changed := errors.AsType[*runner.ChangedError](err); changed && o.output != "json" {
		o.showStatus(ctx, s)
	}

	cfg := r.Config()
	left := o.findGossipLeftovers(ctx, result, cfg.Plan.Problem)
	if o.output == "json" && result.Ended != "" {
		err = errors.Join(err, console.WriteJSON(s.Out, struct {
			reconcile.Result
			leftovers
		}{result, left}))
	}

	if _, unfinished := errors.AsType[*reconcile.UnfinishedError](err); unfinished && result.Ended == runstate.EndedStopped {
		return o.reportEnd(s, result, cfg) // its reason is the error
	}
	if _, unfinished := errors.AsType[*reconcile.UnfinishedError](err); unfinished && result.Stop.Cause != "" {
		return o.unfinishedError(err, result, cfg.Direction)
	}
	if err != nil {
		return o.withAdvice(err)
	}

	err = o.reportEnd(s, result, cfg)
	if o.output != "json" {
		o.printGossipLeftovers(s.Out, left)
		printRollbackDifferences(s.Out, result, cfg, r.Leftovers())

		if result.Ended == runstate.EndedRolledBack {
			o.printRollbackResult(ctx, s, cfg, r.history.Status.Reached)
		} else {
			o.remindOfSpecChanges(s.Out, result, cfg, r.history.Status.Reached)
		}

		remindOfKeptNodes(ctx, s.Out, result, r.Runner)
		o.remindOfEtcdPin(ctx, s.Out, result, cfg.Store)
	}

	return err
}

// readHistory returns the plan of [reconcileOptions.planFile], with the state of its run.
func (o *reconcileOptions) readHistory(ctx context.Context, s console.Streams, st store.Store) (runner.History, error) {
	if o.plan != console.Stdin { // where a person may be typing
		defer s.BeginShortWait(readingTheStore).End()
	}

	file, err := o.planFile(ctx, s, st)
	if err != nil {
		return runner.History{}, err
	}

	return runner.ReadHistory(ctx, st, file)
}

// planFile returns the plan of --plan, or else the one under way.
func (o *reconcileOptions) planFile(ctx context.Context, s console.Streams, st store.Store) (plan.File, error) {
	if o.plan != "" {
		data, err := s.ReadText(ctx, o.plan)
		if err != nil {
			return plan.File{}, console.Usagef("--plan: %w", err)
		}

		where := o.plan
		if where == console.Stdin {
			where = "standard input"
		}

		f, err := plan.Read(ctx, where, data, o.Name)
		if err != nil {
			return f, err
		}
		if r, err := o.Current(ctx, st); err == nil && r.Plan.ID == f.ID {
			return f, nil // it has begun, and can at least be rolled back
		}

		return f, f.Recheck(ctx, where)
	}

	r, err := o.Current(ctx, st)
	return r.Plan, err
}

// showStatus prints the state of the cluster's run, if it has one that can be read.
func (f *runFlags) showStatus(ctx context.Context, s console.Streams) {
	at, err := f.readRunState(ctx, s)
	if err != nil {
		return
	}

	if view, err := f.viewStatus(ctx, s, at); err == nil {
		view.print(s.Out)
	}
}
