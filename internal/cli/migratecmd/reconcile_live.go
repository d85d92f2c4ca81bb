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
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/live"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// runLive runs a plan, and shows its progress.
func (o *reconcileOptions) runLive(ctx context.Context, s console.Streams, r openRun, consent runner.Consent) (result reconcile.Result, err error) {
	cfg, flags := r.Config(), o.flags.save(r.history.local)
	o.resumeArgs, o.runID = o.flags.args(o.short), consent.Run
	in, _ := s.In.(*os.File)
	out := live.NewSpool(console.Redrawing(s.Err))
	view := live.New(live.Config{Out: out, In: in, Plan: cfg.Plan, Replaced: replacedBefore(ctx, cfg), Verbose: o.verbose, Keys: runKeys(cfg)})
	// The display lasts until the run has ended, also after an interrupt.
	showing, end := context.WithCancel(context.WithoutCancel(ctx))
	var shown sync.WaitGroup
	shown.Go(func() { _ = view.Run(showing) }) // ends with its context only
	result, err = r.Run(ctx, consent, flags, view)
	end()
	shown.Wait()
	out.Flush()
	if result.Ended == "" { // the journal may not have the plan or the target of a rollback yet
		o.resumeArgs = o.resumeArgs.Flag("--plan", o.plan)
		if cfg.Direction == journal.Back {
			o.resumeArgs = o.resumeArgs.Add("--to %s", cfg.To)
		}
	}
	switch {
	case ctx.Err() == nil || err == nil:
	case result.Ended == "" && consent.Entries == 0:
		fmt.Fprintf(s.Err, "Interrupted before the run began. %s To start: %s\n", nothingChanged, cmp.Or(r.start, o.resumeCommand(cfg.Direction)))
	case result.Outage != nil:
		fmt.Fprintf(s.Err, "Interrupted.\n%s\n", o.describeOutage(result, cfg))
	default:
		fmt.Fprintf(s.Err, "Interrupted. The journal records the progress so far. To resume: %s\n", o.resumeCommand(cfg.Direction))
		if result.CanRollBack {
			fmt.Fprintf(s.Err, "To roll back: %s\n", o.commands().PreviewRollback())
		}
	}
	if result.KeptLock && result.Ended != runstate.EndedStopped { // a stop has a row for it
		console.Warnf(s.Err, "%s", keptLockNotice)
	}
	return result, err
}

func (f *runFlags) resumeCommand(d journal.Direction) shell.Line {
	t := f.Shell()
	command := t.Muster("reconcile cluster")
	switch {
	case d == journal.Back:
		command = f.commands().Rollback()
	case d == journal.Abort:
		command = t.Muster("reconcile abort")
	case f.Dir != "":
		command = t.Muster("reconcile lab")
	case f.short:
		command = t.Muster("migrate").Flag("--run", f.runID)
	}
	return command.Add("%s", f.resumeArgs).Add("--yes")
}

// replanCommand returns the command that begins the migration again, after its run has ended.
func (f *runFlags) replanCommand(p plan.Problem) shell.Line {
	if f.short && p.To == cluster.None && p.Via != plan.Lab {
		return f.Shell().Muster("migrate")
	}
	return p.ReplanCommand(f.Shell())
}

// replacedBefore counts, by instance group, the nodes that the resumed migration or rollback has replaced. It is for
// display only: what cannot be read counts as zero, and the run itself reports the error.
func replacedBefore(ctx context.Context, cfg reconcile.Config) map[string]int {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	record, err := runstate.Read(ctx, cfg.Store, cfg.Plan.Problem.Cluster, runstate.RunID(cfg.Plan))
	if err != nil {
		return nil
	}
	m, err := report.FromJournal(record.Plan, record.Entries)
	if err != nil {
		return nil
	}
	return m.ReplacedInLastPass(cfg.Direction)
}

func atTheKeyboard(by string) runstate.Request {
	return runstate.Request{By: by, At: time.Now().UTC().Truncate(time.Second), Why: "at the keyboard"}
}

// runKeys returns the keyboard shortcuts of a running migration, which do the same as the commands pause, resume and
// approve.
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
		{Rune: 'q', Label: "interrupt", Do: func(context.Context) (string, error) {
			self, err := os.FindProcess(os.Getpid())
			if err != nil {
				return "", err
			}
			return "interrupted: cleaning up", self.Signal(os.Interrupt)
		}},
	}
}
