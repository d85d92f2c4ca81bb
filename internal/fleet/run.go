package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Config configures a run.
type Config struct {
	// Migrate executes or resumes one cluster's plan, until it ends or ctx does. Any error but the three below fails
	// the cluster. Required.
	Migrate func(context.Context, wave.Cluster) error
	// Only names the one cluster that this process migrates, once it is due. Default: all.
	Only string
	// Wait makes the run wait for the operator, the maintenance window and other processes. Without it the run ends
	// when it can start nothing.
	Wait bool
	// Poll is how often the journals of the current wave are read, and so how soon a pause takes effect. Required.
	Poll time.Duration
	// Progress receives progress reports. Required.
	Progress Progress
}

// The errors of [Config.Migrate] that do not fail the cluster.
var (
	ErrWaits  = errors.New("the run waits for the operator")
	ErrLocked = errors.New("another process has the lock")
	ErrKilled = errors.New("its process was killed or lost its lock")
)

// ErrHalted ends a run: a wave has more failures than it tolerates, and the migrations in progress have ended.
var ErrHalted = errors.New("more clusters have failed than their wave tolerates")

const (
	// storeOutageTimeout is how long state stores may fail before migrations in progress are interrupted, since no
	// pause could reach them.
	storeOutageTimeout = 5 * time.Minute
	// maxKills is how often a cluster's process may be killed under one run before the cluster has failed.
	maxKills = 3
)

// Run migrates clusters as they become due, until it can start no more or ctx ends. It waits for those that it has
// started. [Fleet.Status] reports the result.
func (f Fleet) Run(ctx context.Context, cfg Config) error {
	// A fleet that could not record a failure does not begin.
	if err := f.updateControl(ctx, func(*Control) {}); err != nil {
		return err
	}
	r := runner{Fleet: f, Config: cfg, follower: f.Follow(cfg.Progress), attempts: map[string]*attemptState{}, results: make(chan migrationResult)}
	for _, m := range f.Clusters() {
		r.attempts[m.Name] = &attemptState{}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		if r.running > 0 {
			r.Progress.Note("waiting for the clusters in progress to clean up; run the same command to resume them")
		}
		for range r.running {
			<-r.results
		}
	}()
	for worked := time.Now(); ; {
		over, err := r.runRound(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case r.running == 0 && (over || !r.Wait):
			return err
		case err == nil || over:
			worked = time.Now()
		case time.Since(worked) > storeOutageTimeout:
			return err
		default:
			r.Progress.Note(fmt.Sprintf("retrying: %v", err))
		}
		select {
		case e := <-r.results:
			r.handleMigrationResult(e)
		case <-time.After(r.Poll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// runner is one run. Only its own goroutine touches it.
type runner struct {
	Fleet
	Config
	follower        *Follower
	attempts        map[string]*attemptState // by cluster
	running         int
	results         chan migrationResult
	lastPauseReason string // why, as last noted
}

// attemptState is a run's in-memory state for one cluster. If a crash loses it, the cluster's process is just started
// again.
type attemptState struct {
	running          bool
	waitsForOperator bool // a new process would only report that again
	kills            int
	failure          string // not yet in the control
}

// migrationResult is what [Config.Migrate] returned.
type migrationResult struct {
	cluster string
	err     error
}

func (r *runner) handleMigrationResult(e migrationResult) {
	t := r.attempts[e.cluster]
	r.running--
	t.running = false
	switch {
	case e.err == nil, errors.Is(e.err, ErrLocked):
	case errors.Is(e.err, ErrWaits):
		t.waitsForOperator = true
	case errors.Is(e.err, ErrKilled) && t.kills < maxKills:
		t.kills++
	default:
		t.failure = oneLine(e.err.Error())
	}
}

// runRound observes the fleet once and starts the clusters that are due. over means that nothing more will become due
// for this process.
func (r *runner) runRound(ctx context.Context) (over bool, err error) {
	if err := r.storeClusterFailures(ctx); err != nil {
		return false, err
	}
	for {
		c, err := r.loadControl(ctx)
		if err != nil {
			return false, err
		}
		if c.Passed >= len(r.Waves) || r.Only != "" && c.Passed > r.WaveOf(r.Only) {
			return true, nil
		}
		all, turn := r.follower.observeWave(ctx, c, c.Passed)
		if turn.Halted && len(turn.Due) == 0 {
			return true, ErrHalted
		}
		if !turn.Passed() {
			over = slices.ContainsFunc(all, func(s ClusterStatus) bool { return s.Name == r.Only && s.Phase.Ended() })
			return over, r.startOrPauseClusters(ctx, c, all, turn)
		}
		err = r.updateControl(ctx, func(now *Control) {
			if now.Passed == c.Passed && maps.Equal(now.Failed, c.Failed) && maps.Equal(now.Retried, c.Retried) {
				now.Passed++
			}
		})
		if err != nil {
			return false, err
		}
	}
}

func (r *runner) storeClusterFailures(ctx context.Context) error {
	for name, t := range r.attempts {
		if t.failure == "" {
			continue
		}
		if err := r.updateControl(ctx, func(c *Control) { c.Failed[name] = t.failure }); err != nil {
			return err
		}
		t.failure = ""
	}
	return nil
}

// pauseReason returns why no action may begin now, or "" if one may. It reports a change of the reason as progress.
func (r *runner) pauseReason(c Control) (why string) {
	switch {
	case c.Paused != nil:
		why = "the fleet was paused " + c.Paused.String()
	case !r.Budget.Hours.Open(time.Now()):
		why = "outside the maintenance window " + string(r.Budget.Hours)
	}
	if why != r.lastPauseReason {
		r.lastPauseReason = why
		r.Progress.Note(cmp.Or(why, "the fleet continues"))
	}
	return why
}

// startOrPauseClusters starts the clusters that are due, and pauses or resumes those in progress together with the
// fleet.
func (r *runner) startOrPauseClusters(ctx context.Context, c Control, all []ClusterStatus, turn wave.Turn) error {
	pauseReason := r.pauseReason(c)
	var errs []error
	for i, s := range all {
		t := r.attempts[s.Name]
		due := slices.Contains(turn.Due, i) && (r.Only == "" || r.Only == s.Name)
		free := s.Phase == wave.Waiting && pauseReason == ""
		t.waitsForOperator = t.waitsForOperator && free && s.run.Begun && s.run.Ended == runstate.EndedWaiting
		switch {
		case t.running, due && s.InUse:
			errs = append(errs, r.propagatePause(ctx, s, pauseReason))
		case due && free && !t.waitsForOperator:
			errs = append(errs, r.startClusterMigration(ctx, s))
		}
	}
	return errors.Join(errs...)
}

func (r *runner) startClusterMigration(ctx context.Context, s ClusterStatus) error {
	if err := r.propagatePause(ctx, s, ""); err != nil {
		return err
	}
	if err := r.recordShare(ctx, s); err != nil {
		return err
	}
	unlocking, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := lock.BreakOrphaned(unlocking, r.Stores[s.cluster.State], runstate.LockKey(s.Name)); err != nil {
		return err
	}
	r.attempts[s.Name].running = true
	r.running++
	go func() { r.results <- migrationResult{s.Name, r.Migrate(ctx, s.cluster)} }()
	return nil
}
