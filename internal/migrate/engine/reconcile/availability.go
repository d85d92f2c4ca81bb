package reconcile

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

const (
	// baselineTimeout bounds the wait for the first probes: a pod may have to pull its image.
	baselineTimeout  = 3 * time.Minute
	progressInterval = time.Second
	// sampleTimeout is how long a probe source may take to report what it has measured.
	sampleTimeout = 30 * time.Second
)

// measurement is a run's probe sources, running in the background.
type measurement struct {
	stop func() // cancels it and waits

	mu     sync.Mutex
	failed map[string]error // guarded by mu: why a probe source stopped, by name
}

// startProbes starts every probe source. They outlive ctx, so that the cleanup after an interruption is measured too;
// the caller must call stop.
func (d *driver) startProbes(ctx context.Context) *measurement {
	w := &measurement{failed: make(map[string]error)}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stopAlive := context.AfterFunc(d.alive, cancel)

	var all sync.WaitGroup
	for _, v := range d.ProbeSources {
		all.Go(func() {
			err := v.Watch(ctx, func(p probe.Path, s probe.Sample) { d.meter.Add(v.Name(), p, s) })
			if err == nil || ctx.Err() != nil {
				return
			}
			w.mu.Lock()
			w.failed[v.Name()] = err
			w.mu.Unlock()
			d.Progress.Note(fmt.Sprintf("API probes from %s have stopped: %v", probe.DescribeSource(v.Name()), err))
		})
	}

	if len(d.ProbeSources) > 0 {
		all.Go(func() {
			for sleep(ctx, progressInterval) {
				d.Progress.Measured(d.meter.Total())
			}
		})
	}

	w.stop = func() {
		stopAlive()
		cancel()
		all.Wait()
	}

	return w
}

// failure returns why a probe source stopped; nil if it is still running.
func (w *measurement) failure(source string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed[source]
}

// measureBaseline measures API availability before the first action, unless that is done or the API is expected to be down. It stops the
// run if a probe source has no working path, since that source could not tell whether an action broke one.
func (d *driver) measureBaseline(ctx context.Context) error {
	next, ok := d.nextStep()
	canMeasure := len(d.ProbeSources) > 0 && !d.isWithoutAPI()
	if !ok || d.hasBaseline || !canMeasure {
		return nil
	}

	isInHandover := d.pos.Begun && d.downtime(next).Cause == plan.SingleControlPlaneNode
	if isInHandover && d.pos.Outage != nil {
		return nil // the step's roll reports on the outage, and its checks need no baseline
	}

	w := d.probes
	d.awaitRecovery(ctx, w, next)
	d.Progress.Note("measuring API availability before the next change")

	for began := time.Now(); time.Since(began) < baselineTimeout && !d.baselineComplete(w); {
		if !sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}

	before := d.meter.Take()
	d.hasBaseline = true

	for _, v := range d.ProbeSources {
		best, ok := probe.BestPath(before, v.Name())
		outage := d.describeOutage(v.Name())

		switch {
		case w.failure(v.Name()) != nil:
			return stopf(runstate.CauseCheck, "cannot probe the API from %s: %v", probe.DescribeSource(v.Name()), w.failure(v.Name()))
		case outage != "":
			return stopf(runstate.CauseCheck, "cannot reach the API from %s: %s", probe.DescribeSource(v.Name()), outage)
		case !ok || best.Sent < probe.BaselineProbes:
			return stopf(runstate.CauseCheck, "only %s came from %s in %s, and a baseline needs %d", humanize.Count(best.Sent, "API probe"), probe.DescribeSource(v.Name()), humanize.Duration(baselineTimeout), probe.BaselineProbes)
		case best.Failed == best.Sent:
			return stopf(runstate.CauseCheck, "cannot reach the API from %s: %s", probe.DescribeSource(v.Name()), best.LastErr)
		}
	}

	return d.recordReachability(next)
}

// baselineComplete reports whether every probe source has sent enough probes and reaches the API, or one has failed.
func (d *driver) baselineComplete(w *measurement) bool {
	recent := d.meter.SinceTake()
	for _, v := range d.ProbeSources {
		if w.failure(v.Name()) != nil || d.describeOutage(v.Name()) != "" {
			return true
		}

		best, ok := probe.BestPath(recent, v.Name())
		hasEnoughProbes := ok && best.Sent >= probe.BaselineProbes
		if !hasEnoughProbes || d.meter.Streak(v.Name()) == 0 {
			return false
		}
	}

	return true
}

func longestAPIOutage(a probe.Availability) time.Duration {
	return time.Duration(a.Longest * float64(time.Millisecond))
}

// availabilityGates returns a gate for each probe source: some path must work now, and there must have been no outage
// beyond [Config.MaxOutage]. If the step has announced downtime, a path only has to recover.
func (d *driver) availabilityGates(s plan.Planned) []Gate {
	gates := make([]Gate, 0, len(d.ProbeSources))
	for _, v := range d.ProbeSources {
		if d.expectsDowntime(s, v) {
			gates = append(gates, d.recoveryGate(v.Name()))
			continue
		}

		if d.pos.SuccessorInDoubt {
			gates = append(gates, d.answerGate(v.Name()))
			continue
		}

		gates = append(gates, Gate{
			Name: "the API stayed available from " + probe.DescribeSource(v.Name()), Within: d.MaxOutage + sampleTimeout,
			Check: func(context.Context) (journal.Verdict, string) { return d.checkAvailability(v.Name()) },
		})
	}

	return gates
}

// answerGate requires only that a probe succeeds. It is for gaps that do not end unless the run goes on.
func (d *driver) answerGate(source string) Gate {
	return Gate{
		Name: "the API answers from " + probe.DescribeSource(source), Within: recoveryTimeout,
		Check: func(context.Context) (journal.Verdict, string) {
			best, ok := probe.BestPath(d.meter.SinceTake(), source)
			switch {
			case !ok:
				return journal.Unknown, "no probe was sent"
			case d.meter.Streak(source) == 0:
				return journal.Fail, "the API is unreachable now: " + best.LastErr
			}

			d.meter.EndDowntime(source)
			return journal.Pass, fmt.Sprintf("%s: %s sent, %s failed; gaps do not count while a control-plane node may be broken",
				best.Path, humanize.Thousands(best.Sent), humanize.Thousands(best.Failed))
		},
	}
}

// describeOutage describes a probe source's longest outage if that is beyond the limit; otherwise it returns "".
func (d *driver) describeOutage(source string) string {
	_, longest := d.meter.Outages(source)
	if longest.Length <= d.MaxOutage || d.pos.SuccessorInDoubt {
		return ""
	}
	return fmt.Sprintf("no probe was answered for %s, and --max-api-outage is %s: %s", humanize.Duration(longest.Length), humanize.Duration(d.MaxOutage), longest.LastErr)
}

// checkAvailability passes if a probe source reaches the API, and has had no outage beyond the limit.
func (d *driver) checkAvailability(source string) (journal.Verdict, string) {
	best, ok := probe.BestPath(d.meter.SinceTake(), source)
	outage := d.describeOutage(source)

	switch {
	case outage != "":
		return FailedForGood, outage
	case !ok:
		return journal.Unknown, "no probe was sent"
	case d.meter.Streak(source) == 0:
		return journal.Fail, "the API is unreachable now: " + best.LastErr
	}
	return journal.Pass, fmt.Sprintf("%s: %s sent, %s failed, longest gap %s",
		best.Path, humanize.Thousands(best.Sent), humanize.Thousands(best.Failed), humanize.Duration(longestAPIOutage(best)))
}
