package migratecmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/show/status"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
)

// runFlags name the cluster of a run, and know how to resume that run.
type runFlags struct {
	statestore.RunTarget
	// resumeArgs are the flags that a printed command needs to resume the run; see [flagMemory.args].
	resumeArgs shell.Line
	// runID is that of the run which a printed command resumes.
	runID string
	// short is set in a top-level command, such as muster status, which suggests its like.
	short bool
	// omitsYes is set if printed commands are for an operator in a terminal, who has not passed --yes.
	omitsYes bool
	// installedKops finds the kOps of a printed command; see [runstate.Commands.FindKops].
	installedKops func(version string) string
}

func (f *runFlags) commands() runstate.Commands {
	return runstate.Commands{Target: f.Shell(), Short: f.short, Asks: f.omitsYes, FindKops: f.installedKops, Run: f.runID, ResumeArgs: f.resumeArgs}
}

func (f *runFlags) saveReportCommand() shell.Line {
	return f.Shell().Muster("report cluster").Add("-o %s", f.Name+".html")
}

// isTopLevel reports whether cmd was typed directly after muster.
func isTopLevel(cmd *cobra.Command) bool { return cmd.Parent() == cmd.Root() }

// Resolve sets the cluster's name and state store from the command line. From then on, the command fetches no journal entry twice.
func (f *runFlags) Resolve(cmd *cobra.Command, args []string) error {
	cmd.SetContext(journal.NewContext(cmd.Context()))
	f.short = isTopLevel(cmd)
	return f.RunTarget.Resolve(cmd, args)
}

// resolveToRead is [runFlags.Resolve] for a command that changes nothing, and so may take the name from the kubectl context.
func (f *runFlags) resolveToRead(s console.Streams, cmd *cobra.Command, args []string) error {
	if f.Dir != "" {
		return f.Resolve(cmd, args)
	}
	f.short = isTopLevel(cmd)
	return f.ParseNameToRead(s, cmd, args, kube.Config{})
}

// runState is a run and its current status.
type runState struct {
	store   store.Store
	status  runstate.Status
	record  runstate.Record
	history runner.History
	hints   runstate.Commands
	// kubectl is how printed commands reach the cluster.
	kubectl shell.Target
	// foreignArgs are the flags that have to be passed again on this machine, as the journal has them.
	foreignArgs shell.Line
	// unsafe is why this release would refuse to resume the run; nil if it would not.
	unsafe *plan.FileError
}

// updateControl applies change to the run's operator requests (pause, abort, approvals) in the state store.
func (at runState) updateControl(ctx context.Context, change func(*runstate.Control)) error {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	return runstate.UpdateControl(ctx, at.store, at.status.Cluster, at.status.Run, change)
}

const readingTheStore = "Reading the state store"

// readRunState reads the run under way, or else the last one.
func (f *runFlags) readRunState(ctx context.Context, s console.Streams) (out runState, err error) {
	defer s.BeginShortWait(readingTheStore).End()

	out.store, err = f.Open(ctx, s)
	if err != nil {
		return out, err
	}

	// The lock comes first: once it is seen free, the journal has how its owner ended.
	inspecting, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()

	l, err := lock.Inspect(inspecting, out.store, runstate.LockKey(f.Name))
	if err != nil {
		return out, err
	}

	out.record, err = f.Current(ctx, out.store)
	if err != nil {
		return out, err
	}

	out.status, err = out.record.Status(l)
	if err != nil {
		return out, err
	}

	runs, err := runner.CountRuns(ctx, out.store, f.Name)
	if err != nil {
		return out, err
	}

	out.history, err = runner.HistoryOf(out.record, runs)

	reader := readerOf(ctx, runstate.Commands{Target: f.Shell(), Short: f.short, Asks: question.CanAsk(s)}, f.State, out.record, out.history)
	out.hints, out.kubectl, out.foreignArgs = reader.Commands, reader.Kubectl, reader.ForeignArgs
	f.omitsYes, f.installedKops, f.runID, f.resumeArgs = out.hints.Asks, out.hints.FindKops, out.hints.Run, out.hints.ResumeArgs
	out.unsafe = out.run().CheckResumable(ctx, time.Now())

	return out, err
}

// readerOf completes the commands of a run with what this machine remembers of it. state is the URL of the state store.
func readerOf(ctx context.Context, c runstate.Commands, state string, record runstate.Record, h runner.History) status.Reader {
	local := readLocalFlags(record.Plan).flags
	c.FindKops = verdict.NamedOrInstalledKops(ctx, runner.BackendsOf(ctx).Kops, state, slices.Concat(local[kopsFlag].Values, local[kopsBeforeFlag].Values)...)

	flags := rememberedFlags(withLocalFlags(h))
	c.Run, c.ResumeArgs = record.ID, flags.args(c.Short)

	kubectl := c.Target
	kubectl.Kubeconfig, kubectl.Context = flags.Kubeconfig, c.Name // as kOps names a context
	if contexts := flags.named(contextFlag).values; len(contexts) > 0 {
		kubectl.Context = contexts[0]
	}

	return status.Reader{Commands: c, Kubectl: kubectl, ForeignArgs: flags.foreignArgs()}
}

// run returns what the views of the run are made from.
func (at runState) run() status.Run {
	return status.Run{Commands: at.hints, Kubectl: at.kubectl, ForeignArgs: at.foreignArgs, Record: at.record, Status: at.status, Unsafe: at.unsafe}
}

// describeStop says how the run leaves the cluster if it goes no further; see [runstate.Record.Stop].
func (at runState) describeStop(ctx context.Context, outage *journal.Outage, now time.Time) runstate.Stop {
	return at.run().AddLeftovers(ctx, at.store, at.record.Stop(outage, now), now)
}

// newControlCommand returns a command that calls action to steer a migration, such as pause it, and prints the result.
func newControlCommand(s console.Streams, use, short string, action func(ctx context.Context, at runState, w runstate.Request) (string, error)) *cobra.Command {
	var f runFlags
	var why string
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.Resolve(cmd, args); err != nil {
				return err
			}

			// These have no top-level form, so they are typed by users of muster migrate too.
			f.short = f.short || cmd.Name() == "limit" || cmd.Name() == "resume"

			at, err := f.readRunState(cmd.Context(), s)
			if err != nil {
				return err
			}
			if at.status.Over != "" {
				return console.Usagef("run %s of %s %s", at.status.Run, f.Name, reconcile.DescribeOver(at.status.Over))
			}

			ctx := cmd.Context()
			message, err := action(ctx, at, runstate.Request{By: lock.Self(), At: time.Now().UTC().Truncate(time.Second), Why: why})
			if err != nil {
				return err
			}

			switch {
			case at.unsafe != nil:
				message += "; but the run cannot be resumed; see: " + at.hints.Status().String()
			case !at.status.Lock.Held(time.Now()):
				message += "; no process is running the plan now"
				next, err := f.readRunState(ctx, s)
				waits := next.status.Control.Paused != nil || next.status.IsAwaitingApproval()
				if err == nil && !waits {
					message += "; continue with: " + f.resumeCommand(next.status.Pass.Direction).String()
				}
			case at.status.Lock.OwnerGone():
				message += "; " + f.unlockAdvice()
			}

			if f.short && cmd.Name() == "pause" {
				message += "\nTo end the pause: " + f.Shell().Muster("reconcile resume").String()
			}

			_, err = fmt.Fprintln(s.Out, message)
			return err
		},
	}

	f.AddTo(cmd)
	cmd.Flags().StringVar(&why, "why", "", "the `reason`, for the journal")
	return cmd
}

// NewPause returns the command muster pause, which is also muster reconcile pause.
func NewPause(s console.Streams) *cobra.Command {
	return newControlCommand(s, "pause NAME", "Pause a run before its next action", func(ctx context.Context, at runState, w runstate.Request) (string, error) {
		err := at.updateControl(ctx, func(c *runstate.Control) { c.Paused = &w })
		return "paused: the run makes no change after its current action", err
	})
}

func newReconcileResume(s console.Streams) *cobra.Command {
	return newControlCommand(s, "resume NAME", "End a pause, or withdraw an abort that has not started", func(ctx context.Context, at runState, _ runstate.Request) (string, error) {
		message := "resumed"
		switch c := at.status.Control; {
		case c.Abort != nil:
			message += ": the abort is withdrawn"
		case c.Paused == nil:
			return "nothing changed: the run is not paused", nil
		}

		err := at.updateControl(ctx, func(c *runstate.Control) { c.Paused, c.Abort = nil, nil })
		return message, err
	})
}

// requestAbort asks the process that is executing the run to abort. It returns false if there is none.
func (o *reconcileOptions) requestAbort(ctx context.Context, s console.Streams, why string) (bool, error) {
	at, err := o.readRunState(ctx, s)
	if err != nil || !at.status.Lock.Held(time.Now()) {
		return false, err
	}
	if at.status.Lock.OwnerGone() { // nobody is left to ask
		return true, o.withAdvice(&lock.HeldError{State: at.status.Lock})
	}

	if !o.yes {
		return true, console.Usagef("the run of %s is in progress, locked by %s; add --yes to abort it after its current action", at.status.Cluster, at.status.Lock)
	}

	w := runstate.Request{By: lock.Self(), At: time.Now().UTC().Truncate(time.Second), Why: why}
	if err := at.updateControl(ctx, func(c *runstate.Control) { c.Abort = &w }); err != nil {
		return true, err
	}

	_, err = fmt.Fprintf(s.Out, "abort requested: %s will abort after its current action\n", at.status.Lock.Owner)
	return true, err
}

func newReconcileUnlock(s console.Streams) *cobra.Command {
	var f runFlags
	var force bool
	cmd := &cobra.Command{
		Use:   "unlock NAME --force",
		Short: "Remove a cluster's lock, and print who had it",
		Long: `unlock removes a cluster's lock. A lock that is not renewed expires by itself after
two minutes, so remove it only if you know that its process no longer runs. A
process that still runs notices the loss before its next action, and stops.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.Resolve(cmd, args); err != nil {
				return err
			}

			st, err := f.Open(cmd.Context(), s)
			if err != nil {
				return err
			}

			ctx, cancel := context.WithTimeout(cmd.Context(), statestore.Timeout)
			defer cancel()

			key := runstate.LockKey(f.Name)
			is, err := lock.Inspect(ctx, st, key)
			if err != nil {
				return err
			}

			removesAbandoned := force && is.Abandoned(time.Now())
			switch {
			case !is.Held(time.Now()) && !removesAbandoned:
				_, err = fmt.Fprintf(s.Out, "%s is not locked\n", f.Name)
				return err
			case !force:
				return console.Usagef("%s is locked by %s; to remove the lock, add --force", f.Name, is)
			}

			was, err := lock.Break(ctx, st, key)
			if err != nil {
				return err
			}

			_, err = fmt.Fprintf(s.Out, "removed the lock of %s\n", was)
			return err
		},
	}

	f.AddTo(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "remove the lock even if its owner may still be running")
	return cmd
}
