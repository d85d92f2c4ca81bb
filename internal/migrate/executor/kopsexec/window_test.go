package kopsexec_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// windowRun is a migration with AWS's delays, all of whose steps are approved.
type windowRun struct {
	*wholeCluster
	file plan.File
}

func newWindowRun(t *testing.T, workers, maxAway int) windowRun {
	w := newWholeCluster(t, workers, wholeVariant{}, 5*time.Second)
	f := w.planFor(plan.Options{To: cluster.None, MaxAway: limit.Amount{N: maxAway}})
	w.release(f)

	return windowRun{w, f}
}

// process runs one process to its end, and returns how long that took.
func (w windowRun) process(d journal.Direction, until time.Time) (reconcile.Result, time.Duration) {
	began, progress := time.Now(), &trace{t: w.t}
	cfg := w.config(w.file, progress)
	cfg.Direction, cfg.Until = d, until

	result, err := reconcile.Run(w.t.Context(), cfg)
	if err != nil || result.Ended == runstate.EndedStopped {
		w.t.Fatalf("%+v, %v\n%s", result, err, progress)
	}

	return result, time.Since(began)
}

func (w windowRun) request(change func(*runstate.Control)) {
	if err := runstate.UpdateControl(w.t.Context(), w.store, w.name, runstate.RunID(w.file), change); err != nil {
		w.t.Error(err)
	}
}

func (w windowRun) record() runstate.Record {
	r, err := runstate.Current(w.t.Context(), w.store, w.name)
	if err != nil {
		w.t.Fatal(err)
	}

	return r
}

// runUntil runs a process with --until, which has to end in time and in a stable state.
func (w windowRun) runUntil(until time.Time) reconcile.Result {
	result, _ := w.process(journal.Forward, until)
	w.t.Logf("%s to spare, at step %d (%s) with %d extra instances: %s", time.Until(until), result.StepNumber, result.StepID, result.ExtraInstances, result.Why)

	if late := time.Since(until); late > 0 {
		w.t.Errorf("the run has ended %s too late", late)
	}
	if result.Ended == runstate.EndedDone {
		return result
	}

	state, err := w.record().State(lock.State{}, time.Now())
	if err != nil || state.State != journal.StatePaused || result.Stop.Cause != runstate.CauseWindow || result.Stop.Cluster != runstate.Stable {
		w.t.Errorf("got the state %q and the stop %+v, %v; want a pause in a stable state", state.State, result.Stop, err)
	}

	return result
}

// wantWithinEstimate allows 15 %, or the half minute by which the status rounds.
func (w windowRun) wantWithinEstimate(what string, took time.Duration, minutes int) {
	estimate := time.Duration(minutes) * time.Minute
	w.t.Logf("%s took %.1f min of %d", what, took.Minutes(), minutes)

	isBelowAMinute := minutes == 1 && took < time.Minute
	if off := (took - estimate).Abs(); off > max(estimate*15/100, 30*time.Second) && !isBelowAMinute {
		w.t.Errorf("%s took %s, and the status said %d min", what, took, minutes)
	}
}

// rollBackInTime has a window that has ended, which a rollback ignores.
func (w windowRun) rollBackInTime() {
	rollback, _ := w.record().Rollback()
	if len(rollback.IDs) == 0 {
		return
	}

	result, took := w.process(journal.Back, time.Now())
	if result.Ended != runstate.EndedRolledBack {
		w.t.Fatalf("the rollback has ended as %+v", result)
	}
	w.wantWithinEstimate("the rollback", took, rollback.Minutes)
}

func (w windowRun) continueToTheEnd() {
	status, err := w.record().Status(lock.State{})
	if err != nil {
		w.t.Fatal(err)
	}

	result, took := w.process(journal.Forward, time.Time{})
	if result.Ended != runstate.EndedDone {
		w.t.Fatalf("the run has ended as %+v", result)
	}
	w.wantWithinEstimate("the rest", took, status.TimeLeft.Minutes)
}

// pauseAtRandom gives a run a window that opens and ends at random moments. Then it rolls back if the seed is odd, and otherwise continues.
func pauseAtRandom(t *testing.T, workers int, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	maxAway := []int{0, 0, 1, 0, 0, 2}[seed/2%6] * workers / 3
	w := newWindowRun(t, workers, maxAway)

	whole := time.Duration(w.file.Headline().Minutes) * time.Minute
	opens := time.Duration(random.Int64N(int64(whole * 2 / 3)))
	length := time.Minute + time.Duration(random.Int64N(int64(whole-opens)))

	time.AfterFunc(opens, func() { w.request(func(c *runstate.Control) { c.Paused = &runstate.Request{} }) })
	before, _ := w.process(journal.Forward, time.Time{})
	w.request(func(c *runstate.Control) { c.Paused = nil })

	result := w.runUntil(time.Now().Add(length))
	if result.ExtraInstances > before.ExtraInstances {
		t.Errorf("the window has left %d extra instances", result.ExtraInstances)
	}

	switch {
	case result.Ended == runstate.EndedDone:
	case seed%2 == 1:
		w.rollBackInTime()
	default:
		w.continueToTheEnd()
	}
}

//tier:full
func TestUntilPausesInTimeAndTheStatusKnowsWhatFollows(t *testing.T) {
	run := func(workers int, seed uint64) {
		t.Run(fmt.Sprintf("%d-workers/seed-%d", workers, seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { pauseAtRandom(t, workers, seed) })
		})
	}

	for seed := range uint64(windowSeeds) {
		run(3, seed+1)
	}
	for workers, seeds := range largeWindows {
		for _, seed := range seeds {
			run(workers, seed)
		}
	}
}

// pauseInALongSoak makes the soak longer than the window, once the workers' roll has begun.
func pauseInALongSoak(t *testing.T, workers int) {
	w := newWindowRun(t, workers, 0)
	time.AfterFunc(10*time.Minute, func() { w.request(func(c *runstate.Control) { c.Soak = &runstate.SoakRequest{Seconds: 7200} }) })

	window := 20*time.Minute + w.file.Problem.Soak()*6/5
	if result := w.runUntil(time.Now().Add(window)); result.StepID != plan.StepRollWorkers || result.ExtraInstances != workers {
		t.Fatalf("got %+v; want a pause in the soak", result)
	}

	w.rollBackInTime()
}

func TestUntilPausesARollThatOverrunsItsEstimate(t *testing.T) {
	for _, workers := range append(slices.Sorted(maps.Keys(largeWindows)), 3) {
		t.Run(fmt.Sprint(workers, "-workers"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { pauseInALongSoak(t, workers) })
		})
	}
}
