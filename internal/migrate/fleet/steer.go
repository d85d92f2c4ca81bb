package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// Pause lets no cluster begin. [Fleet.Run] passes it on to those under way.
func (f Fleet) Pause(ctx context.Context, w reconcile.Request) error {
	return f.update(ctx, func(c *Control) { c.Paused = &w })
}

// Resume takes a pause back. Clusters that were paused by themselves stay so.
func (f Fleet) Resume(ctx context.Context) error {
	return f.update(ctx, func(c *Control) { c.Paused = nil })
}

// pauser is the author of the pauses that a fleet puts on its clusters, and takes off again.
const pauser = "muster fleet"

// passPause pauses a cluster for a reason of the fleet's, or lets it go on if there is none.
func (f Fleet) passPause(ctx context.Context, s Standing, why string) error {
	if s.Phase == wave.Paused || (s.run.Control.Paused != nil) == (why != "") {
		return nil
	}
	return f.steer(ctx, s, func(c *reconcile.Control) {
		switch {
		case c.Paused != nil && c.Paused.By != pauser:
		case why == "":
			c.Paused = nil
		default:
			c.Paused = &reconcile.Request{By: pauser, At: time.Now().UTC().Truncate(time.Second), Why: why}
		}
	})
}

func (f Fleet) steer(ctx context.Context, s Standing, change func(*reconcile.Control)) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return reconcile.UpdateControl(ctx, f.Stores[s.member.State], s.Name, reconcile.RunID(s.member.Plan), change)
}

// Release releases the hold that a cluster is at or, with ahead, all that are before it. It returns their steps.
func (f Fleet) Release(ctx context.Context, s Standing, ahead bool, w reconcile.Request) (steps []plan.Planned, err error) {
	if s.Phase == wave.Unknown {
		return nil, fmt.Errorf("release %s: %s", s.Name, s.Why)
	}
	if s.Phase == wave.Skipped || s.Begun && s.run.Leg.Direction != report.Forward {
		return nil, nil
	}
	var holds []reconcile.Release
	for i, step := range s.member.Plan.Steps[s.Done:] {
		if step.Hold && (ahead || i == 0 && s.Phase == wave.Holding) {
			holds = append(holds, reconcile.Release{Leg: max(1, s.run.Leg.Number), Step: report.StepKey(step), Request: w})
			steps = append(steps, step)
		}
	}
	if len(holds) == 0 {
		return nil, nil
	}
	return steps, f.steer(ctx, s, func(c *reconcile.Control) {
		for _, h := range holds {
			if !slices.ContainsFunc(c.Released, func(r reconcile.Release) bool { return r.Leg == h.Leg && r.Step == h.Step }) {
				c.Released = append(c.Released, h)
			}
		}
	})
}

// DowntimeNotice is [reconcile.DowntimeNotice] for a step of the cluster's plan.
func (s Standing) DowntimeNotice(step plan.Planned) string {
	return reconcile.DowntimeNotice(s.member.Plan.Problem, step.ID)
}

// Amend leaves the named clusters out from now on and, with retry, gives the others that failed another turn. Both shift
// places in the budget, so it returns [Standing.Locked] while a cluster is being moved.
func (f Fleet) Amend(ctx context.Context, now Status, skip []string, retry bool) error {
	if len(skip) == 0 && !retry {
		return nil
	}
	for _, s := range now.Clusters {
		if s.locked && !s.Phase.Ended() && (retry || slices.Contains(skip, s.Name)) {
			return fmt.Errorf("let the clusters under way end first: %w", s.Locked())
		}
	}
	return f.update(ctx, func(c *Control) {
		c.Skipped = slices.Compact(slices.Sorted(slices.Values(append(c.Skipped, skip...))))
		for _, s := range now.In(wave.Failed) {
			if retry && !slices.Contains(skip, s.Name) {
				delete(c.Failed, s.Name)
				c.Retried[s.Name], c.Passed = s.entries, min(c.Passed, s.Wave-1)
			}
		}
	})
}
