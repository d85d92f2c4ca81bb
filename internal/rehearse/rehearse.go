// Package rehearse migrates a cluster off gossip in the lab: with the operator's own spec, real processes, and the
// [reconcile.Run] that migrates real clusters, while a prober on every worker calls the API continuously. The result is
// an evidence report.
//
// A rehearsal passes only if every gate passed and every rule was met from the first probe to the last. A rule that
// could not be measured does not count as met. A failure that a stall of this machine explains does not count as a
// violation either: the rehearsal is inconclusive.
package rehearse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/fault"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
)

// runAttempt rehearses a cluster once, on a new lab.
func runAttempt(ctx context.Context, cfg Config) (evidence.Rehearsal, error) {
	cfg, scale := cfg.ScaleDown()
	r := &rehearsal{cfg: cfg, evidence: cfg.InitialEvidence()}
	e, on := &r.evidence, cfg.labConfig()
	e.Scale = scale
	e.From, e.API, e.Dir = string(cfg.StartMode()), cfg.API(), cfg.Dir
	if on.Start != cluster.None {
		e.Mesh = string(cfg.Mesh)
	}
	var err error
	if cfg.Fault != "" {
		if r.fault, err = fault.Find(cfg.Fault); err != nil {
			return *e, err
		}
		if err := r.fault.CheckApplicable(on); err != nil {
			return *e, &lab.UsageError{Err: fmt.Errorf("--fault %s: %w", cfg.Fault, err)}
		}
		e.Fault = &evidence.Fault{Kind: r.fault.Name, What: r.fault.What}
	}
	if e.Binaries, err = cfg.inspectBinaries(); err != nil {
		return *e, err
	}
	r.began = time.Now()
	err = labctl.WithLab(ctx, on, func(ctx context.Context, l *lab.Lab, client labctl.Client) error {
		return annotateStalls(l, r.rehearseOn(ctx, l, client))
	})
	e.Took = time.Since(r.began)
	return *e, err
}

// rehearsal is one run.
type rehearsal struct {
	cfg      Config
	lab      *lab.Lab
	evidence evidence.Rehearsal
	complete bool                       // every step was carried out and every gate passed
	stopped  string                     // where and why it stopped, if it did
	unjoined map[string]*unjoinedPeriod // by worker
	failure  *failure                   // what stopped it; nil if nothing did

	began, ready, ended time.Time // when the lab was started, was up, and was last observed

	faultErr  *failure // nil unless the fault could not be injected or repaired
	fault     fault.Kind
	injection *fault.Injection // nil until the fault begins
	injecting sync.WaitGroup
}

// rehearseOn runs the migration plan on a running lab, injects the configured fault, and fills in the report.
func (r *rehearsal) rehearseOn(ctx context.Context, l *lab.Lab, client labctl.Client) error {
	r.lab, r.ready = l, time.Now()
	if err := client.Declare(ctx, r.cfg.declareStartState); err != nil {
		return err
	}
	if err := r.recordStart(l.Layout()); err != nil {
		return err
	}
	file := r.cfg.planWithoutApprovals()
	r.cfg.Progress.Started(l.Layout(), len(file.Steps), r.evidence.Procs)
	for _, line := range r.cfg.describeBoots() {
		r.cfg.Progress.Note(line)
	}
	watching, stopWatching := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { r.reportProbeStats(watching) })
	rec := &recorder{rehearsal: r, onAction: func(a reconcile.Action) { r.maybeInjectFault(ctx, a) }}
	result, err := reconcile.Run(ctx, reconcile.Config{
		Plan: file, Store: &mem.Store{Name: "rehearsal"}, Owner: "rehearsal", Progress: rec,
		Executor: &stressExecutor{Executor: labexec.NewSimulated(client, file.Problem), cfg: r.cfg, lab: l},
	})
	returned := time.Now()
	r.injecting.Wait()
	stopWatching()
	watch.Wait()
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	if r.complete = result.Ended == runstate.EndedDone; !r.complete {
		r.failure = cmp.Or(r.failure, &failure{began: returned.Add(-longestRequest), ended: returned})
		why := result.Why
		if g := r.failure.gate; g != nil { // the run knows nothing of stalls, and has the gate as failed
			why = strings.Replace(why, fmt.Sprintf("%q: %s:", g.Name, journal.Fail), fmt.Sprintf("%q: %s:", g.Name, g.Verdict), 1)
		}
		r.stopped = rec.describeCurrentAction() + ": " + strings.Join(strings.Fields(why), " ")
		r.cfg.Progress.Note("stopped at " + r.stopped)
	}
	return r.finishEvidence()
}

// planWithoutApprovals returns the plan with all approvals removed. A plan without steps gets a canary, which shows
// that workers come back.
func (c Config) planWithoutApprovals() plan.File {
	pl := *c.Plan
	pl.Steps = slices.Clone(pl.Steps)
	for i := range pl.Steps {
		pl.Steps[i].NeedsApproval = false
	}
	if len(pl.Steps) == 0 {
		pl.Steps = []plan.Planned{{Number: 1, ID: plan.StepCanary, Title: "check that the cluster works without gossip", Why: "the cluster already uses None"}}
	}
	return plan.NewFile(pl, nil)
}

// maybeInjectFault starts the configured fault when the first action that replaces a worker begins.
func (r *rehearsal) maybeInjectFault(ctx context.Context, a reconcile.Action) {
	f, layout, n := r.evidence.Fault, r.lab.Layout(), len(r.evidence.Steps)
	if f == nil || r.injection != nil {
		return
	}
	step := r.evidence.Steps[n-1]
	moving := replacedWorker(layout, step.ID, a)
	if moving == "" && n < len(r.cfg.Plan.Steps) { // a plan that replaces no worker gets the fault in its last step
		return
	}
	r.injection = r.fault.Prepare(layout, moving)
	f.Target, f.During = r.injection.Target, fmt.Sprintf("step %d: %s", n, step.Title)
	r.injecting.Go(func() {
		if err := r.injection.Run(ctx, r.lab, r.cfg.Progress.Note); err != nil {
			f.Error, r.faultErr = err.Error(), &failure{began: r.injection.Began, ended: time.Now()}
			r.cfg.Progress.Note("the fault could not be injected or undone: " + f.Error)
		}
	})
}

// replacedWorker returns the worker that an action of a step replaces, or "". A canary counts only if all workers are
// canaries.
func replacedWorker(layout lab.Layout, step plan.StepID, a reconcile.Action) string {
	workers := layout.Workers()
	if step.ReplacesAll(cluster.RoleNode) || a.Canary && len(workers) == len(layout.Groups(identity.Worker)) {
		for _, n := range workers {
			if labexec.OriginalWorker(n.Group, n.Name) == labexec.OriginalWorker(a.Group, a.Node) {
				return n.Name
			}
		}
	}
	return ""
}
