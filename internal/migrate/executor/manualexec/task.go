package manualexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/timing"
)

// A task is something that the operator does while Muster waits.
type task struct {
	// name is the subject of the error after a timeout.
	name       string
	title, why string
	commands   []string
	// step is the step of the plan that the task applies, if any.
	step plan.Planned
	// missing says what the cluster does not show yet; "" if the task is done.
	missing func(context.Context) (string, error)
}

func (t task) print(logf func(string)) {
	logf("to do: " + t.title)
	logf("why: " + t.why)
	for _, line := range t.commands {
		logf("  " + line)
	}
}

func (e *Executor) requestUnlessDone(ctx context.Context, t task, logf func(string)) error {
	if missing, err := t.missing(ctx); err == nil && missing == "" {
		return nil
	}
	return e.request(ctx, t, logf)
}

// remindEvery is the interval between reminders of what is missing.
const remindEvery = 5 * time.Minute

// request prints a task, and waits until it is done.
func (e *Executor) request(ctx context.Context, t task, logf func(string)) error {
	if e.cfg.Etcd != nil {
		if err := e.cfg.Etcd.CheckUpdate(ctx); err != nil {
			return err
		}
	}
	if err := reconcile.RecordState(ctx, runstate.ManualStep, true); err != nil {
		return err
	}
	t.print(logf)
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Within)
	defer cancel()
	reminded, advice, last := began, "", ""
	for {
		if verdict := e.filesAdvice(t.step); verdict != advice {
			logf(verdict)
			advice = verdict
		}
		missing, err := t.missing(ctx)
		switch {
		case retry.IsPermanent(err):
			return err
		case err == nil && missing == "":
			logf(fmt.Sprintf("applied after %s", formatElapsed(began)))
			return reconcile.RecordState(ctx, runstate.ManualStep, false)
		case err != nil && ctx.Err() == nil:
			missing = "a successful observation of the cluster; the last attempt failed: " + err.Error()
		case err != nil: // the deadline passed during an observation
			missing = last
		}
		last = missing
		if time.Since(reminded) >= remindEvery {
			logf(fmt.Sprintf("waited %s for: %s", formatElapsed(began), missing))
			reminded = time.Now()
		}
		if timing.Sleep(ctx, e.cfg.Every) != nil {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%s was not applied within %s; still missing: %s", t.name, humanize.Duration(e.cfg.Within), cmp.Or(missing, "a complete observation of the cluster"))
			}
			return ctx.Err()
		}
	}
}

func formatElapsed(since time.Time) string {
	return humanize.Duration(time.Since(since).Round(time.Second))
}
