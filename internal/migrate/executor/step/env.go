package step

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/timing"
)

// Env is the environment of a run's steps. Its methods are safe for concurrent use.
type Env struct {
	Config
	controllers controllerprobe.Cache
	cached      atomic.Pointer[cachedSnapshot]
	apiWasDown  atomic.Bool // the last result of [Env.IsAPIDown]

	mu         sync.Mutex           // guards what follows
	completed  map[plan.StepID]bool // steps that succeeded in this process; observation cannot show that
	inRollback bool                 // the last completed step belonged to a rollback
	leftovers  []string
}

// NewEnv returns the environment of a configuration, with its defaults. It makes no API calls.
func NewEnv(c Config) *Env {
	c.Shell.Name = c.Problem.Cluster
	c.JoinWithin = cmp.Or(c.JoinWithin, 15*time.Minute)
	c.Poll = cmp.Or(c.Poll, kops.On(c.Problem.Cloud).Poll, 5*time.Second)
	c.MaxOutage = cmp.Or(c.MaxOutage, probe.DefaultMaxOutage)
	e := &Env{Config: c, controllers: controllerprobe.Cache{Prober: c.Controllers}, completed: map[plan.StepID]bool{}}
	e.apiWasDown.Store(c.APIDown)
	return e
}

// OnAWS reports whether Muster changes the cloud itself. On other clouds only kOps does, and updates all instance groups at once.
func (e *Env) OnAWS() bool { return e.Machines != nil }

// ViaTerraform reports whether Terraform applies what kOps generates.
func (e *Env) ViaTerraform() bool { return e.Problem.Via == plan.Terraform }

// earlierSteps returns the steps that precede s in the plan; none for a step of a rollback.
func (e *Env) earlierSteps(s plan.Planned) []plan.StepID {
	if s.Reverts {
		return nil
	}
	return e.Steps[:min(max(s.Number-1, 0), len(e.Steps))]
}

// ComesAfter reports whether matches accepts one of the [Env.earlierSteps].
func (e *Env) ComesAfter(s plan.Planned, matches func(plan.StepID) bool) bool {
	return slices.ContainsFunc(e.earlierSteps(s), matches)
}

// UpdatesWorkers reports whether a step changes the workers' launch templates.
func (e *Env) UpdatesWorkers(s plan.Planned) bool {
	return e.Problem.IsFirstToUpdateWorkers(s.ID, e.earlierSteps(s))
}

// IsDoneInThisProcess reports whether [Env.MarkDoneOnSuccess] has recorded the step since the run last changed direction.
func (e *Env) IsDoneInThisProcess(id plan.StepID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.completed[id]
}

// markDone records that a step's change succeeded. A step of a rollback invalidates
// those done forward, and vice versa.
func (e *Env) markDone(s plan.Planned) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s.Reverts != e.inRollback {
		clear(e.completed)
	}
	e.completed[s.ID], e.inRollback = true, s.Reverts
}

// MarkDoneOnSuccess records the step as done in this process if err is nil, and returns err.
func (e *Env) MarkDoneOnSuccess(s plan.Planned, err error) error {
	if err == nil {
		e.markDone(s)
	}
	return err
}

// AddLeftover notes something that differs from the state before the run, although a rollback was meant to restore that.
func (e *Env) AddLeftover(what string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leftovers = lists.Union(e.leftovers, []string{what})
}

// Leftovers returns what [Env.AddLeftover] has noted in this process.
func (e *Env) Leftovers() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.leftovers)
}

// PollUntilDone polls until check reports nothing pending, or ctx ends. Errors are retried unless they are permanent: API servers
// are unavailable at times, above all while they are replaced.
func (e *Env) PollUntilDone(ctx context.Context, what string, check func(context.Context) (pending string, err error)) error {
	return poll(ctx, e.Poll, what, check)
}

// podPoll is the interval for a few of Muster's own pods, which start within seconds.
const podPoll = time.Second

// PollPods is [Env.PollUntilDone] for a check that asks only the API, and only about a few pods. It checks more often.
func (e *Env) PollPods(ctx context.Context, what string, check func(context.Context) (pending string, err error)) error {
	return poll(ctx, min(e.Poll, podPoll), what, check)
}

func poll(ctx context.Context, interval time.Duration, what string, check func(context.Context) (pending string, err error)) error {
	last := "no check has finished"
	var notice retry.Notice
	for {
		pending, err := check(ctx)
		switch {
		case err == nil && pending == "":
			return nil
		case err == nil:
			last = pending
		case retry.IsPermanent(err):
			return fmt.Errorf("%s: %w", what, err)
		case ctx.Err() == nil:
			notice.Report(ctx, err)
			last = humanize.Line(err.Error())
		}
		if timing.Sleep(ctx, interval) != nil {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%s: timed out: %s", what, last)
			}
			return fmt.Errorf("%s: %w", what, context.Cause(ctx))
		}
	}
}

// Await is [Env.PollUntilDone] for a wait that can be long. It logs what is pending whenever that changes.
func (e *Env) Await(ctx context.Context, what string, logf func(string), check func(context.Context) (pending string, err error)) error {
	logged := ""
	return e.PollUntilDone(ctx, what, func(ctx context.Context) (string, error) {
		pending, err := check(ctx)
		if err == nil && pending != "" && pending != logged {
			logf("waiting: " + pending)
			logged = pending
		}
		return pending, err
	})
}
