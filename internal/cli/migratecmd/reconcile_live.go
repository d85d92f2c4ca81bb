package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/show/live"
	"github.com/muster-dev/muster/internal/shell"
)

// runLive runs a plan, and shows its progress.
func (o *reconcileOptions) runLive(ctx context.Context, s console.Streams, r openRun, consent runner.Consent) (result reconcile.Result, err error) {
	cfg, flags := r.Config(), o.flags.save(r.history.local)
	o.resumeArgs, o.runID = o.flags.args(o.short), consent.Run
	o.omitsYes, o.installedKops = !o.yes && question.CanAsk(s), cfg.FindKops

	in, _ := s.In.(*os.File)
	out := live.NewSpool(console.Redrawing(s.Err))
	stages := lists.Map(stagesOf(cfg.Plan.StepsToRun()), func(s stage) live.Stage { return live.Stage{Name: s.name, Steps: s.steps} })

	view := live.New(live.Config{
		Out: out, In: in, Plan: cfg.Plan, Stages: stages, Journal: r.Journal(),
		OperatorApplies: o.flags.OperatorApplies(cfg.Plan.Problem.Via), Verbose: o.verbose, Keys: runKeys(cfg), EndSoak: o.commands().EndSoak(),
	})
	if question.CanAsk(s) {
		login := awslogin.FromContext(ctx)
		login.ShareTerminal(view.LendTerminal)
		defer login.ShareTerminal(nil)
	}

	// The display lasts until the run has ended, also after an interrupt.
	showing, end := context.WithCancel(context.WithoutCancel(ctx))
	var shown sync.WaitGroup
	shown.Go(func() { _ = view.Run(showing) }) // ends with its context only
	shown.Go(func() {
		select {
		case <-ctx.Done():
			view.Interrupted()
		case <-showing.Done():
		}
	})

	notifier := o.newNotifier(cfg)
	shown.Go(func() { notifier.notifyOfWaits(showing, view.Warn) })

	runner.BackendsOf(ctx).Awake.During(ctx, view.Warn, func() { result, err = r.Run(ctx, consent, flags, notifyingView{view, notifier}) })
	end()
	shown.Wait()
	out.Flush()
	defer func() { notifier.notifyOfEnd(ctx, result, err, func(text string) { console.Warnf(s.Err, "%s", text) }) }()

	if result.Ended == "" { // the journal may not have the plan or the target of a rollback yet
		o.resumeArgs = o.resumeArgs.Flag("--plan", o.plan)
		if cfg.Direction == journal.Back {
			o.resumeArgs = o.resumeArgs.Add("--to %s", cfg.To)
		}
	}

	wasInterrupted := ctx.Err() != nil && err != nil
	hasBegun := result.Ended != "" || consent.Entries > 0
	switch {
	case wasInterrupted && !hasBegun:
		fmt.Fprintf(s.Err, "Interrupted before the run began. %s To start: %s\n", nothingChanged, cmp.Or(r.start, o.resumeCommand(cfg.Direction)))
	case wasInterrupted:
		fmt.Fprintln(s.Err, o.describeInterrupt(result, cfg))
	}

	hasRowForLock := result.Ended == runstate.EndedStopped || result.Ended == runstate.EndedInterrupted
	if result.KeptLock && !hasRowForLock {
		console.Warnf(s.Err, "%s", keptLockNotice)
	}
	return result, err
}

// resumeCommand is [runstate.Commands.Resume].
func (f *runFlags) resumeCommand(d journal.Direction) shell.Line { return f.commands().Resume(d) }

func atTheKeyboard(by string) runstate.Request {
	return runstate.Request{By: by, At: time.Now().UTC().Truncate(time.Second), Why: "at the keyboard"}
}

const interruptQuestion = "kOps is updating the cluster. If you interrupt it, new nodes may be unable to join until you continue or roll back. Interrupt?"

const soakQuestion = "Without the soak, an application that crashes later on a new worker can lose all its pods. End the soak for all workloads?"

// runKeys returns the keyboard shortcuts of a running migration, which do the same as the commands pause, resume, approve and limit.
func runKeys(cfg reconcile.Config) []live.Key {
	id := runstate.RunID(cfg.Plan)
	name := cfg.Plan.Problem.Cluster
	return []live.Key{
		{Rune: 'p', Label: "pause or resume", Do: func(ctx context.Context) (message string, err error) {
			w := atTheKeyboard(cfg.Owner)
			err = runstate.UpdateControl(ctx, cfg.Store, name, id, func(c *runstate.Control) {
				if c.Paused != nil {
					c.Paused, message = nil, "resumed"
					return
				}
				c.Paused, message = &w, "pausing after the current action"
			})

			return message, err
		}},
		{Rune: 'h', Label: "approve", ApprovalOnly: true, Do: func(ctx context.Context) (string, error) {
			record, err := runstate.Read(ctx, cfg.Store, name, id)
			if err != nil {
				return "", err
			}

			status, err := record.Status(lock.State{})
			if err != nil {
				return "", err
			}

			if next, _ := status.Next(); status.IsAwaitingApproval() {
				if why, _ := question.MissingBackup(ctx, cfg.Store, cfg.Plan, next); why != "" {
					return "not approved, since etcd has no usable backup; to approve anyway, run: " + runstate.Commands{Target: cfg.Shell}.Approve(next.Number).String(), nil
				}
			}

			step, ok, err := runstate.ApproveNext(ctx, cfg.Store, status, atTheKeyboard(cfg.Owner))
			switch {
			case err != nil:
				return "", err
			case !ok:
				return "the run is not waiting for approval", nil
			}

			return "approved step " + step, nil
		}},
		{Rune: 's', Label: "end the soak", SoakOnly: true, Ask: soakQuestion, Do: func(ctx context.Context) (string, error) {
			request := runstate.SoakRequest{Request: atTheKeyboard(cfg.Owner)}
			return "ended the soak", runstate.UpdateControl(ctx, cfg.Store, name, id, func(c *runstate.Control) { c.Soak = &request })
		}},
		{Rune: 'q', Label: "interrupt", AskDuringUpdate: interruptQuestion, Do: func(context.Context) (string, error) {
			self, err := os.FindProcess(os.Getpid())
			if err != nil {
				return "", err
			}
			return "", self.Signal(os.Interrupt)
		}},
	}
}
