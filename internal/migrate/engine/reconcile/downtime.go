package reconcile

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

const (
	// downtimeTimeout bounds the wait for an API that is down as announced. It covers the boot of a control-plane node.
	downtimeTimeout = 15 * time.Minute
	// recoveryTimeout bounds the wait for a probe source to reach the API again, after the action's own gates have
	// passed. Kubelets back off during downtime, and the samples of workers are read through them.
	recoveryTimeout = 5 * time.Minute
	// recoveryProbes is how many probes in a row must succeed. One is not enough: a load balancer that still has a dead
	// target fails only some connections.
	recoveryProbes = 20
)

// downtime returns the API downtime that a step is expected to cause. It does not read [plan.Planned.Downtime], which a
// stored plan or journal may lack.
func (d *driver) downtime(s plan.Planned) plan.Downtime { return d.Plan.Problem.Downtime(s.ID) }

// expectsDowntime reports whether a probe source is expected to lose the API during a step.
func (d *driver) expectsDowntime(s plan.Planned, v probe.ProbeSource) bool {
	expected := d.downtime(s)
	return !expected.IsZero() && (!expected.ExternalOnly || v.Name() == probe.OperatorProbeSource)
}

// recoveryGate replaces a probe source's availability gate in a step with announced downtime. It requires only that the
// API is back. Probes from before the first check do not count: a worker's samples are read through the API, so its
// last known one may be a success from before the downtime.
func (d *driver) recoveryGate(source string) Gate {
	checked := false
	return Gate{
		Name: "the API is reachable again from " + probe.DescribeSource(source), Within: recoveryTimeout,
		Check: func(context.Context) (journal.Verdict, string) {
			if !checked {
				d.meter.ResetStreaks(source)
				checked = true
			}

			if streak := d.meter.Streak(source); streak < recoveryProbes {
				return d.explainNoRecovery(source, streak)
			}

			d.meter.EndDowntime(source)
			best, _ := probe.BestPath(d.meter.SinceTake(), source)
			return journal.Pass, fmt.Sprintf("%s: %s sent, %s failed, announced downtime lasted %s",
				best.Path, humanize.Thousands(best.Sent), humanize.Thousands(best.Failed), humanize.Duration(longestAPIOutage(best)))
		},
	}
}

// explainNoRecovery returns the verdict on a probe source that has had only streak successful probes in a row.
func (d *driver) explainNoRecovery(source string, streak int) (journal.Verdict, string) {
	progress := fmt.Sprintf("%d of %d probes in a row have succeeded", streak, recoveryProbes)
	for _, path := range d.meter.Failing() {
		if path.ProbeSource == source {
			return journal.Fail, fmt.Sprintf("%s; %s: %s", progress, path.Path, path.LastErr)
		}
	}

	return journal.Unknown, progress
}

// awaitRecovery waits for the end of downtime that an earlier process began, so that the baseline is not measured
// during it. If the API does not come back, the baseline reports that.
func (d *driver) awaitRecovery(ctx context.Context, w *measurement, s plan.Planned) {
	resumesDowntime := len(d.pos.Open) > 0 && !d.downtime(s).IsZero()
	hasJustRecovered := d.APIDown && d.recovered
	if !resumesDowntime && !hasJustRecovered {
		return
	}

	d.Progress.Note("waiting until every probe source reaches the API again")
	ctx, cancel := context.WithTimeout(ctx, downtimeTimeout)
	defer cancel()

	for _, v := range d.ProbeSources {
		for d.meter.Streak(v.Name()) < recoveryProbes && w.failure(v.Name()) == nil {
			if !sleep(ctx, time.Second) {
				return
			}
		}
		d.meter.EndDowntime(v.Name())
	}

	d.meter.Take()
}

// readTimeout returns how long failing reads are retried in a step, beyond the usual attempts. acted says whether this
// process has carried out an action of the step.
func (d *driver) readTimeout(s plan.Planned, acted bool) time.Duration {
	hasBegunAnAction := acted || len(d.pos.Open) > 0
	if d.downtime(s).IsZero() || !hasBegunAnAction {
		return 0
	}
	return downtimeTimeout
}
