package traffic

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/timing"
)

// await repeats a request until it is granted. A load balancer that does not answer counts as one that refuses.
//
// The wait of a worker is reported, and has a deadline, only once its drain has ended. That has a deadline of its own.
func (g *Guard) await(ctx context.Context, r *request) error {
	wait := roll.Wait{Subject: "traffic of " + r.subject}
	defer func() {
		if wait.What != "" {
			g.config.Awaiting(roll.Wait{Subject: wait.Subject})
		}
	}()

	for {
		isDraining := r.drained != nil && !isClosed(r.drained)
		granted, err := g.try(ctx, r)
		if granted || retry.IsPermanent(err) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}

		if isDraining {
			select {
			case <-time.After(drainingInterval):
			case <-r.drained:
			case <-ctx.Done():
			}
			continue
		}

		what := r.describeRefusal(err)
		if what != wait.What {
			r.since = g.beginWait(waiter{r.subject, r.uid})
			wait.What, wait.Since = what, r.since
			wait.Until = wait.Since.Add(g.config.Timeout)
			g.config.Awaiting(wait)
			g.config.Log("waiting: " + what)
		}
		if time.Now().After(wait.Until) {
			return retry.Permanent(r.timedOut(g.config.Timeout, err))
		}

		pause := interval
		if err != nil {
			pause = retry.Interval
		}
		if timing.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

func (g *Guard) beginWait(w waiter) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.began[w].IsZero() {
		g.began[w] = time.Now()
	}
	return g.began[w]
}

func (r *request) describeRefusal(err error) string {
	if err != nil {
		return fmt.Sprintf("it is unknown whether a load balancer needs %s: %s", r.subject, humanize.Line(err.Error()))
	}

	text := fmt.Sprintf("the load balancer of %s still needs %s", r.refusedBy.name, r.subject)
	if r.isAssumed {
		text += "; Muster cannot ask it, and allows up to " + humanize.Duration(Registration) + " for a new target"
	}
	return text
}

func (r *request) timedOut(after time.Duration, err error) error {
	if err != nil {
		return fmt.Errorf("after %s, it is still unknown whether a load balancer needs %s: %w", humanize.Duration(after), r.subject, err)
	}

	return fmt.Errorf("after %s, the load balancer of %s has no healthy target in place of %s; find out why its other targets are not healthy, "+
		"or %s to go on without that traffic", humanize.Duration(after), r.refusedBy.name, r.subject, r.advice)
}
