package reconcile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
)

// Run runs a plan, or resumes where an earlier run of it ended or was killed. It blocks until the plan is done,
// something stops it, or ctx ends.
//
// A gate that does not pass is reported in the Result, not as an error. Errors are: bad input, a [*lock.HeldError], a
// [*RefusedError], a [*MissingError], an unreachable state store, the loss of the lock ([lock.ErrLost],
// [journal.ErrFenced]), and ctx's own. Once the lock is lost nothing more is done, not even cleanup: another process
// may hold it. Once anything but the lock may have been written, each is wrapped in an [*UnfinishedError].
func Run(ctx context.Context, cfg Config) (Result, error) {
	if err := cfg.validate(); err != nil {
		return Result{}, err
	}
	times := timekeeper{cfg.Progress}
	cfg.Progress = redactedProgress{cfg.Progress}
	ctx = retry.WithLog(ctx, cfg.Progress.Note)

	held, err := acquireLock(ctx, cfg)
	if err != nil {
		return Result{}, err
	}

	// alive outlives an interruption and ends when the lock is lost. Cleanup and
	// journal writes run under it.
	alive, loseLock := context.WithCancelCause(context.WithoutCancel(ctx))
	defer loseLock(nil)

	lost := alive.Done() // no program outlives the lock
	alive = subprocess.WithKill(alive, lost)
	ctx, cancel := context.WithCancelCause(subprocess.WithKill(ctx, lost))
	defer cancel(nil)

	context.AfterFunc(alive, func() { cancel(context.Cause(alive)) })
	d := &driver{
		Config: cfg, cluster: cfg.Plan.Problem.Cluster, id: runstate.RunID(cfg.Plan), alive: alive, loseLock: loseLock, clusterLock: held, timekeeper: times,
		writer: journal.Writer{By: held.Owner(), Token: held.Token()},
	}

	renewing, stopRenewing := context.WithCancel(alive)
	var renewal sync.WaitGroup
	renewal.Go(func() {
		if err := held.KeepAlive(renewing); err != nil {
			loseLock(err)
		}
	})

	result, err := d.run(ctx)
	stopRenewing()
	renewal.Wait()
	result.Lock = held.Acquired()

	if result.Prompt == nil {
		result.Stop = d.describeFinalStop()
	}

	if cause := context.Cause(alive); cause != nil {
		err = d.explainLostLock(cause)
	} else {
		ending, done := context.WithTimeout(alive, cleanupTimeout)
		defer done()
		unreleased := retry.Call(ending, func() error { return held.Release(ending) })
		result.KeptLock, err = unreleased != nil, joinErrors(err, unreleased)
	}

	if err != nil && d.edited != "" {
		err = fmt.Errorf("%w; before that, Muster had edited %s", err, d.edited)
	}
	if err != nil && d.acted {
		err = &UnfinishedError{err}
	}

	return result, err
}

// acquireLock takes the cluster's lock for a run.
func acquireLock(ctx context.Context, cfg Config) (*lock.Lock, error) {
	key := runstate.LockKey(cfg.Plan.Problem.Cluster)
	reason := fmt.Sprintf("plan %s, %s, %s", runstate.RunID(cfg.Plan), cfg.Plan.Problem.DescribeModes(), cfg.Direction.Label())
	if cfg.Continues.Token > 0 {
		return lock.Reacquire(ctx, cfg.Store, key, cfg.Continues, reason)
	}

	if last, err := lock.Inspect(ctx, cfg.Store, key); err == nil && last.Abandoned(time.Now()) {
		cfg.Progress.Note(fmt.Sprintf("the lock of %s has expired and was not released; waiting %s to make sure that it is not being renewed", last.Owner, humanize.Duration(lock.WatchTime)))
	}
	return lock.Acquire(ctx, cfg.Store, key, cfg.Owner, reason)
}

// cleanupTimeout bounds each thing done after an interruption or a failure (an
// action's Abort, a journal entry, the release of the lock) and each read attempt.
const cleanupTimeout = 2 * time.Minute

// driver holds the state of one call of [Run] or [DryRun].
type driver struct {
	Config
	cluster, id string
	alive       context.Context // see [Run]
	loseLock    context.CancelCauseFunc
	clusterLock *lock.Lock
	writer      journal.Writer
	timekeeper  timekeeper

	journal     *journal.Journal
	pos         runstate.Position
	snapshot    Snapshot         // as last observed
	control     runstate.Control // as last read
	meter       probe.Meter
	probes      *measurement
	hasBaseline bool
	apiReturned bool // an executor has seen the API work; see [Config.APIDown]
	outage      outageWatch
	window      windowState
	acted       bool   // this process may have written more than the lock
	edited      string // see [Config.Commit]
	recovered   bool   // see [driver.recover]
}

// run runs or resumes the requested migration, rollback or abort, followed by an abort if one is requested meanwhile.
func (d *driver) run(ctx context.Context) (Result, error) {
	if d.Admit != nil {
		if err := d.Admit(ctx); err != nil {
			return Result{}, err
		}
	}

	if err := d.openJournal(ctx); err != nil {
		return Result{}, err
	}
	if result, over := d.nothingLeft(); over {
		return result, nil
	}

	begun, err := d.choosePass(ctx, d.Direction, d.To)
	if err != nil {
		return Result{}, err
	}
	if lacking := d.missingInputs(begun); len(lacking) > 0 {
		return Result{}, &MissingError{lacking}
	}

	begun, err = d.cleanUpBeforePass(ctx, begun, d.Direction, d.To)
	if err != nil {
		return Result{}, err
	}

	begun.Failing = d.validateCluster(ctx)
	if err := d.commit(ctx); err != nil {
		return Result{}, err
	}
	if err := d.beginPass(ctx, begun); err != nil {
		return Result{}, err
	}

	if err := d.begin(ctx); err != nil {
		return d.endRun(ctx, Result{}, err)
	}

	d.countWorkloads(ctx)
	d.probes = d.startProbes(ctx)
	defer d.probes.stop()

	if result, err := resultOf(d.measureBaseline(ctx)); result.Ended != "" || err != nil {
		return d.endRun(ctx, result, err)
	}

	result, err := d.runRemainingSteps(ctx)
	for err == nil && result.Ended == abortRequested {
		result, err = d.abort(ctx)
	}

	return d.endRun(ctx, result, err)
}

// abort runs the abort that an operator has requested during the run. One that is refused stops the run.
func (d *driver) abort(ctx context.Context) (Result, error) {
	unbegun := Result{Ended: abortRequested}

	begun, err := d.choosePass(ctx, journal.Abort, 0)
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return Result{Ended: runstate.EndedStopped, Why: refused.Why, Changed: refused.Changed}, nil
	}
	if err != nil {
		return unbegun, err
	}

	begun, err = d.cleanUpBeforePass(ctx, begun, journal.Abort, 0)
	if err != nil {
		return unbegun, err
	}
	if err := d.beginPass(ctx, begun); err != nil {
		return unbegun, err
	}

	return d.runRemainingSteps(ctx)
}

// commit follows the last refusal of a run. An interrupt either precedes it, or takes effect once the journal has the start of the pass.
func (d *driver) commit(ctx context.Context) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}

	if d.Commit != nil {
		d.edited, err = d.Commit(d.alive)
	}
	if d.edited != "" {
		d.Progress.Note("edited " + d.edited)
	}

	if err == nil || d.edited != "" {
		d.acted = true
	}
	return err
}

// openJournal reads the journal and derives the position from it.
func (d *driver) openJournal(ctx context.Context) (err error) {
	d.journal, err = journal.Open(ctx, d.Store, runstate.Key(d.cluster, d.id, "journal"))
	if err != nil {
		return err
	}

	d.pos, err = runstate.Replay(d.Plan, d.journal.Entries())
	if err != nil {
		return fmt.Errorf("journal of run %s: %w", d.id, err)
	}
	return nil
}

// nothingLeft returns the result of a run that has nothing to do; false if work remains.
func (d *driver) nothingLeft() (Result, bool) {
	over := d.pos.FinalResult()
	isUndone := over == runstate.EndedAborted || over == runstate.EndedRolledBack
	isAtRest := d.pos.Pass.Number > 0 && d.pos.IsPassDone() && !d.pos.Begun

	switch {
	case d.Direction == journal.Forward && over == runstate.EndedDone:
		return Result{Ended: runstate.EndedNothing, Why: "all steps of the plan are done"}, true
	case d.Direction == journal.Forward && len(d.Plan.Steps) == 0:
		return Result{Ended: runstate.EndedNothing, Why: "the plan has no steps"}, true
	case d.Direction == journal.Abort && isUndone:
		return Result{Ended: runstate.EndedNothing, Why: "the run " + DescribeOver(over)}, true
	case d.Direction == journal.Back && isAtRest && d.pos.Reached <= d.To:
		return Result{Ended: runstate.EndedNothing, Why: "the cluster is already in " + DescribeTarget(d.pos.Reached)}, true
	}

	return Result{}, false
}

// DescribeOver words a run's final result, [runstate.Status.Over], as "has finished", "was rolled back" or "was aborted".
func DescribeOver(over string) string {
	return map[string]string{runstate.EndedDone: "has finished", runstate.EndedRolledBack: "was rolled back", runstate.EndedAborted: "was aborted"}[over]
}

// beginPass journals that a pass begins or is resumed.
func (d *driver) beginPass(ctx context.Context, b journal.BegunDetail) error {
	if b.Pass == d.pos.Pass.Number {
		b.Facts, b.Nodes = nil, nil // those of the pass's first entry apply
	}

	if d.pos.Pass.Number == 0 {
		if err := d.storePlan(); err != nil {
			return err
		}
	}

	if err := d.appendEntry(journal.Entry{Kind: journal.Begun}, b); err != nil {
		return err
	}

	d.Progress.Started(d.pos.Pass)
	for _, s := range d.pos.Pass.Steps[d.pos.Pass.Done:] {
		for _, line := range d.rollbackAdvice(ctx, s) {
			d.Progress.Note(line)
		}
	}

	if b.Direction == journal.Abort {
		return runstate.UpdateControl(ctx, d.Store, d.cluster, d.id, func(c *runstate.Control) { c.Abort = nil })
	}

	return nil
}

// appendEntry appends an entry and advances the position. Nothing is written without the
// lock; a fenced write means that it is lost.
func (d *driver) appendEntry(e journal.Entry, detail any) error {
	if err := context.Cause(d.alive); err != nil {
		return err
	}

	if detail != nil {
		data, err := json.Marshal(detail)
		if err != nil {
			return fmt.Errorf("journal %s of step %s: %w", e.Kind, e.Step, err)
		}
		e.Detail = data
	}

	ctx, cancel := context.WithTimeout(d.alive, cleanupTimeout)
	defer cancel()

	written, err := d.journal.Append(ctx, d.writer, e)
	if errors.Is(err, journal.ErrFenced) {
		d.loseLock(fmt.Errorf("%w: %w", lock.ErrLost, err))
	}

	if err != nil {
		return err
	}

	return d.pos.Apply(d.Plan, written)
}

// endRun journals how the run ended.
func (d *driver) endRun(ctx context.Context, r Result, err error) (Result, error) {
	if context.Cause(d.alive) != nil {
		return r, context.Cause(d.alive)
	}

	if err != nil && ctx.Err() == nil {
		r = Result(stopf(causeOf(err), "%v", err))
	}

	if next, ok := d.nextStep(); ok {
		if !errors.Is(err, store.ErrTransient) {
			err = joinErrors(err, d.recordReachability(next))
		}

		r.Step = fmt.Sprintf("%d of %d, %s", next.Number, d.lastStepNumber(), next.Title)
		r.StepNumber, r.StepID = next.Number, next.ID
		r.CanRollBack = d.pos.Pass.Direction == journal.Forward && runstate.CanRollBack(d.Plan, d.pos.Reached)

		if r.Ended == runstate.EndedStopped {
			r.State = d.describeCluster(next)
		}
	}

	r.Reached, r.Outage, r.ExtraInstances = d.pos.Reached, d.pos.Outage, d.pos.ExtraInstances()
	if d.pos.IsPassDone() {
		r.Workloads = runstate.WorkloadsOf(d.journal.Entries())
		r.Account = runstate.AccountOf(d.journal.Entries())
	}

	e := journal.EndedDetail{Why: r.Why, Cause: string(r.Stop.Cause), Workloads: r.Stop.Workloads, Availability: d.meter.Take()}
	if len(r.Changed) > 0 {
		e.Why += ": " + strings.Join(r.Changed, "; ")
	}
	if ctx.Err() != nil {
		r.Ended, err, e.Why, e.Cause = runstate.EndedInterrupted, ctx.Err(), "interrupted", ""
	}

	// The store may be what failed; nothing depends on this entry.
	return r, joinErrors(err, d.appendEntry(journal.Entry{Kind: journal.Ended, Result: r.Ended}, e))
}

// nextStep returns the next step of the pass; false after the last.
func (d *driver) nextStep() (plan.Planned, bool) {
	if d.pos.Pass.Done >= len(d.pos.Pass.Steps) {
		return plan.Planned{}, false
	}
	return d.pos.Pass.Steps[d.pos.Pass.Done], true
}

// observe observes the cluster, with retries.
func (d *driver) observe(ctx context.Context) error { return d.observeFor(ctx, 0) }

// observeFor is like observe, but retries for at least timeout.
func (d *driver) observeFor(ctx context.Context, timeout time.Duration) error {
	w, err := read(ctx, timeout, d.Executor.ObserveCluster)
	if err != nil {
		return fmt.Errorf("observe %s: %w", d.cluster, err)
	}

	d.snapshot = w
	d.Progress.Observed(w)
	return nil
}

// read is [retry.Read] for a function with a result. Each attempt has a deadline.
func read[T any](ctx context.Context, longer time.Duration, ask func(context.Context) (T, error)) (answer T, err error) {
	err = retry.Read(ctx, longer, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
		defer cancel()
		answer, err = ask(ctx)
		return err
	})

	return answer, err
}
