package migratecmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/node/daemon"
)

// runPlan runs a plan in one direction, or does a dry run of it.
func (o *reconcileOptions) runPlan(cmd *cobra.Command, s console.Streams, d journal.Direction, to string) error {
	ctx := cmd.Context()
	if err := console.CheckOutput(o.output, "text", "json"); err != nil {
		return err
	}
	if _, err := o.checkFlags(); err != nil {
		return err
	}
	st, err := o.Open(ctx, s)
	if err != nil {
		return err
	}
	if o.accepted, err = findings.ReadAccepted(ctx, s, o.accept); err != nil {
		return err
	}
	file, err := o.planFile(ctx, s, st)
	if err != nil {
		return err
	}
	if want := kops.Release(o.toKops); want != 0 && want != file.Problem.Release() {
		return console.Usagef("--%s %s, but the plan is for kOps %s; pass that flag to muster plan, and run its plan", cmdflags.ToKopsFlag, want, file.Problem.Release())
	}
	if o.history, err = readHistory(ctx, st, file); err != nil {
		return err
	}
	if d == journal.Forward && o.history.status.Over == runstate.EndedDone {
		return o.reportNothingToDo(s)
	}
	cfg := reconcile.Config{Plan: file, Store: st, Direction: d}
	if d == journal.Back && to != "0" {
		step, err := file.FindStep(to)
		if err != nil {
			return console.Usagef("--to: %w", err)
		}
		cfg.To = step.Number
	}
	if err := o.findKopsForRollback(cmd, s, cfg); err != nil {
		return err
	}
	defer o.close()
	switch err := o.prepare(cmd, s, &cfg); {
	case err != nil:
		return err
	case o.isDryRun():
		return o.runDry(ctx, s, cfg)
	case o.unpreviewed != nil:
		return o.unpreviewed
	case o.isBlocked():
		return console.Refusef("%s", o.describeBlockers())
	}
	statestore.PrintUpgrade(s.Err, console.PageWidth, o.upgrade)
	result, err := o.runLive(ctx, s, cfg)
	return o.finish(ctx, s, cfg, result, err)
}

// prepare completes cfg, which has the plan, the store and the direction, for the run in o.history. It verifies the cluster, and
// changes nothing. The caller calls [reconcileOptions.close].
func (o *reconcileOptions) prepare(cmd *cobra.Command, s console.Streams, cfg *reconcile.Config) (err error) {
	if cfg.Gates, err = o.restoreFlags(cmd.Context(), s, cfg.Direction); err != nil {
		return err
	}
	// An abort replaces nothing, and a run that was begun has to end somehow.
	if why := cfg.Plan.Problem.WhyManual(); why != "" && cfg.Direction != journal.Abort {
		return console.Refusef("%s", why)
	}
	cfg.Owner, cfg.BinaryVersion, cfg.Shell = lock.Self(), daemon.Version(), o.Shell()
	cfg.Wait = o.wait || !cmd.Flags().Changed("wait") && console.IsTerminal(s.Err)
	return o.configure(cmd.Context(), s.Err, cfg)
}

// close removes what [reconcileOptions.prepare] has left on this machine.
func (o *reconcileOptions) close() {
	if o.removeAlias != nil {
		o.removeAlias()
		o.removeAlias = nil
	}
}

// finish prints how a run has ended, and returns the error that the exit code comes from.
func (o *reconcileOptions) finish(ctx context.Context, s console.Streams, cfg reconcile.Config, result reconcile.Result, err error) error {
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
	if err != nil {
		return o.withAdvice(err)
	}
	err = o.reportEnd(s, result, cfg)
	if o.output != "json" {
		o.printGossipLeftovers(s.Out, left)
		o.remindOfSpecChanges(s.Out, result, cfg)
		remindOfKeptNodes(ctx, s.Out, result, cfg)
		o.remindOfEtcdPin(ctx, s.Out, result, cfg.Store)
	}
	return err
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
