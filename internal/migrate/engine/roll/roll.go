package roll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

var (
	// ErrPaused reports that a roll ended on [Controls.Pause].
	ErrPaused = errors.New("the rolling replacement is paused")
	// ErrPausedMidway is an [ErrPaused] with replacements in progress, after which the caller has to call [Roll.CleanUp].
	ErrPausedMidway = fmt.Errorf("%w, with replacements in progress", ErrPaused)
)

const (
	// waitLogInterval is how often, at most, a roll reports what it waits for.
	waitLogInterval = 30 * time.Second
	// minPause lets actions that end together share the next observation.
	minPause = 100 * time.Millisecond
	// observationBurst is how many observations may follow each other without a pause. The end of one replacement and the
	// beginning of the next need about that many.
	observationBurst = 4
	// maxUnanswered is how many actions on one instance may get no answer, although the cluster could be observed before each.
	maxUnanswered = 3
)

// Roll is one rolling replacement. It is not safe for concurrent use.
type Roll struct {
	Config
	history *history
	// last is the last complete snapshot.
	last Snapshot
	// unobserved is the error of the last observation; nil if it was complete.
	unobserved error
	// results receives the result of each action from its goroutine.
	results chan result
	// swaps are announced, and wait for [Roll.startSwaps].
	swaps []action
	// The next observation is due at due, and must not begin before earliest.
	earliest, due time.Time
	// wait is what the [Watcher] was last told.
	wait Wait
	// detached are the old instances that the last cleanup has left outside their groups.
	detached []string
}

type result struct {
	action
	err error
}

// New returns a rolling update of outdated instances, which [Roll.Run] starts or resumes. It makes no API calls.
func New(c Config) *Roll {
	c.successorFirst, c.launchesEarly = c.Handover != nil, c.EarlyHandover != nil
	return &Roll{Config: c, history: newHistory(time.Now(), c.Journal.Unfinished), results: make(chan result)}
}

// Run replaces instances until none is outdated and the cluster passes validation. It returns when all its actions have
// ended. After an error other than [ErrPaused] itself, [Roll.CleanUp] returns the nodes in progress to service.
func (r *Roll) Run(ctx context.Context) error {
	// A failure cancels the actions that wait. The others are calls that are better completed than cut off.
	waits, cancelWaits := context.WithCancel(ctx)
	defer func() {
		cancelWaits()
		r.reportWait("", time.Time{})
		for r.history.hasRunningActions() {
			_ = r.recordResult(<-r.results) // the first error is the cause
		}
	}()

	if err := r.settleHandover(ctx); err != nil {
		return err
	}
	r.history.progressed = time.Now()

	waiting, logged := "", time.Now()
	for {
		v, d, err := r.decide(ctx)
		if err != nil {
			return err
		}

		r.reportDecision(v, d)
		switch {
		case d.done:
			return r.endEarlyHandovers(ctx)
		case d.paused:
			return cmp.Or(r.endEarlyHandovers(ctx), ErrPaused)
		case d.stop != nil:
			return d.stop
		case d.launchLate != "":
			if err := r.giveUpEarlyHandovers(ctx, d.launchLate); err != nil {
				return err
			}
		case d.shrinkage != nil:
			if err := r.shrink(ctx, d.shrinkage); err != nil {
				return err
			}
		case d.waiting != "" && !d.soaks && d.waiting != waiting && time.Since(logged) >= waitLogInterval:
			r.Supervisor.Log("waiting: " + d.waiting)
			waiting, logged = d.waiting, time.Now()
		}

		if err := r.startActions(ctx, waits, d.actions); err != nil {
			return err
		}
		if d.soaks {
			r.restDuringSoak(v.Soak)
		}
		if err := r.awaitNextObservation(ctx, v); err != nil {
			return err
		}
	}
}

func (r *Roll) settleHandover(ctx context.Context) error {
	switch {
	case r.Handover != nil:
		return r.Handover.Settle(ctx)
	case r.EarlyHandover != nil:
		return r.EarlyHandover.Settle(ctx)
	}
	return nil
}

// decide observes the cluster, has the supervisor finish the replacements that are complete, and returns what to do next.
func (r *Roll) decide(ctx context.Context) (v *view, d decision, err error) {
	var expires time.Time // of v
	for {
		r.Controls, err = r.Supervisor.Controls(ctx)
		if err != nil {
			return nil, d, err
		}

		if time.Now().Before(expires) && !r.ControlPlane {
			// The supervisor took less time than an observation does, so a new one would be little more current.
			v = newView(v.Snapshot, r.history, r.Options)
		} else {
			v = r.observe(ctx)
			took := time.Since(v.Time)
			expires = time.Now().Add(took)
			r.scheduleObservation(took, v.expectsNewsSoon())
		}
		if ctx.Err() != nil {
			return nil, d, context.Cause(ctx)
		}
		if retry.IsPermanent(r.unobserved) {
			return nil, d, r.unobserved
		}

		if can, known := v.canWorkersJoin(); known && r.RecordJoining != nil {
			if err := r.RecordJoining(ctx, can); err != nil {
				return nil, d, err
			}
		}

		d = decideNext(v)
		if len(d.finished) == 0 {
			return v, d, nil
		}

		r.reportWait("", time.Time{})
		if err := r.finishReplacements(ctx, v, d.finished); err != nil {
			return nil, d, err
		}
	}
}

// observe takes a snapshot of the cluster, adds it to the history, and returns it with each instance's status.
func (r *Roll) observe(ctx context.Context) *view {
	began := time.Now()
	s, err := r.Cluster.Observe(ctx)
	r.unobserved = err
	if err != nil {
		s = Snapshot{Unknown: humanize.Line(err.Error())}
	}
	if r.successorFirst || r.launchesEarly {
		s = s.withoutSuccessor()
	}
	s.Time = began

	if err == nil {
		r.last = s
	}
	r.history.observe(s, r.Options)
	return newView(s, r.history, r.Options)
}

// scheduleObservation sets the time of the next observation. On average a roll makes at most two in each interval, and
// pauses for as long as they take, to limit the load on a large cluster's APIs.
func (r *Roll) scheduleObservation(took time.Duration, soon bool) {
	interval := r.Interval
	if soon {
		interval /= 2
	}
	r.due = time.Now().Add(max(interval-took, took))

	period := max(r.Interval/2, 2*took)
	if rested := time.Now().Add(-observationBurst * period); r.earliest.Before(rested) {
		r.earliest = rested
	}
	r.earliest = r.earliest.Add(period)
}

// awaitNextObservation returns when the next observation is due, or sooner if an action has ended or something has
// passed validation for long enough.
func (r *Roll) awaitNextObservation(ctx context.Context, v *view) error {
	pause := func() time.Duration { return max(minPause, time.Until(r.earliest)) }
	due := time.Now().Add(max(pause(), time.Until(v.minReadyEnds(r.due))))
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Until(due)):
			return nil
		case res := <-r.results:
			err := r.recordResult(res)
			if res.verb != terminate { // whose instance may be gone, so that no later decision would complete it
				err = r.unlessUnanswered(ctx, res.action, err)
			}
			if err := r.unlessLost(ctx, res.action, err); err != nil {
				return err
			}
			due = time.Now().Add(min(pause(), time.Until(due)))
		}
	}
}

// startAction announces a, and runs it in a goroutine that sends to r.results. Canceling waits ends actions that wait.
func (r *Roll) startAction(ctx, waits context.Context, a action) error {
	if err := r.Supervisor.CheckLock(ctx); err != nil {
		return err
	}
	if a.verb == terminate && r.BeforeTermination != nil {
		if err := r.BeforeTermination(ctx); err != nil {
			return r.unlessUnanswered(ctx, a, err)
		}
	}

	// An earlier successor has waited for too long, or for an unknown time. It must not compete with the next one for the volumes.
	terminatesFirst := r.launchesEarly && a.verb == terminate && !a.handsOver
	if a.verb == launchSuccessor || a.verb == launchEarly || terminatesFirst {
		if err := r.settleHandover(ctx); err != nil {
			return r.unlessUnanswered(ctx, a, err)
		}
	}

	// Once its termination is in the journal, a control-plane node counts as down.
	if r.launchesEarly && a.verb == terminate && a.handsOver {
		if err := r.EarlyHandover.Check(ctx, a.instance.ID); err != nil {
			return r.unlessUnanswered(ctx, a, err)
		}
	}

	if r.history.startsReplacement(a) {
		if err := r.Supervisor.Begin(a.replacement()); err != nil {
			return err
		}
	}

	isReportedByHandover := r.successorFirst && a.verb == deregister
	if a.verb == terminate {
		if err := r.Supervisor.Terminating(a.instance.ID, a.reason); err != nil {
			return err
		}
	} else if !isReportedByHandover {
		r.Supervisor.Log(a.String())
	}

	if a.verb != terminate && a.verb != detach {
		ctx = waits
	}
	if soon := time.Now().Add(r.Interval / 10); (a.verb == drain || a.verb == evictAddons) && soon.Before(r.due) {
		r.due = soon // a drain evicts what the next observation allows
	}

	r.history.beginAction(a, time.Now())
	if a.successor != "" {
		r.swaps = append(r.swaps, a)
		return nil
	}

	go func() { r.results <- result{a, r.performAction(ctx, a)} }()
	return nil
}

// recordResult adds the result of an action to the history, and returns its error.
func (r *Roll) recordResult(res result) error {
	r.history.endAction(res.action, res.err == nil, time.Now())
	if errors.Is(res.err, errLaunchesLate) {
		r.history.giveUpEarlyHandovers()
		return nil
	}
	if errors.Is(res.err, errOutdatedDecision) {
		return nil
	}
	return res.err
}

// unlessUnanswered returns the error of an action, or nil if a call of it only got no answer. The next observation then decides again.
func (r *Roll) unlessUnanswered(ctx context.Context, a action, err error) error {
	h := r.history.instances[a.instance.ID]
	if !retry.IsUnanswered(err) || ctx.Err() != nil || h.unanswered == maxUnanswered {
		return err
	}

	h.unanswered++
	if a.verb == launchSuccessor { // the earlier successor may be gone
		delete(h.done, launchSuccessor)
	}
	new(retry.Notice).Report(ctx, err)
	return nil
}

func (r *Roll) finishReplacements(ctx context.Context, v *view, finished []*replacement) error {
	done := make([]Replacement, len(finished))
	for n, f := range finished {
		done[n] = f.Replacement
	}

	if err := r.Supervisor.Finish(ctx, done, v.progress()); err != nil {
		return err
	}

	for _, f := range finished {
		r.history.finishReplacement(f, time.Now())
	}
	return nil
}
