package kopsexec

import (
	"context"
	"maps"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/podnetwork"
	"github.com/muster-dev/muster/internal/migrate/executor/karpenterexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/executor/step/temporarypolicy"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// assembleSteps returns every step that the executor can run. A later wrapper is the outer one.
func (e *Executor) assembleSteps(floatingIPs floatingip.Config) step.Table {
	steps := step.Table{
		plan.StepSetNone:         {Actions: e.setDNSType(true)},
		plan.StepUnsetNone:       {Actions: e.setDNSType(false)},
		plan.StepPreserveHosts:   {Actions: e.preserveHosts},
		plan.StepUnpreserveHosts: {Actions: e.unpreserveHosts},
		plan.StepScrub:           {Actions: e.deleteOldTemplateVersions, Changes: e.scrubChanges},
		plan.StepClosePorts:      {}, // which only stored plans have
	}
	for _, more := range []step.Table{
		updater{e.env, e.replacer}.steps(), loadbalancer.Steps(e.env), temporarypolicy.Steps(e.env), e.endpoints.Steps(), e.dnsController.Steps(), e.replacer.Steps(),
	} {
		maps.Copy(steps, more)
	}

	if e.terraform != nil {
		e.terraform.Wrap(steps)
	}

	loadbalancer.AwaitMovedNames(steps, e.env)
	e.dnsController.Wrap(steps, e.replacer)
	karpenterexec.Wrap(steps, e.env, e.replacer)

	if e.env.Problem.ManagesFloatingIPs() {
		floatingip.Wrap(steps, e.env, floatingIPs, e.endpoints, e.replacer)
	}

	podnetwork.Extend(steps, e.env, e.replacer)
	steps[plan.StepRollControlPlane] = steps[plan.StepRollControlPlane].Then(step.Step{Actions: e.backups.Actions})
	e.pinEtcd(steps)
	e.keepNodes(steps)
	e.keepEdits(steps)
	e.awaitReplacedNodes(steps)

	return steps
}

// keepEdits ends each step in which kOps may apply an add-on with making the kept edits again.
func (e *Executor) keepEdits(steps step.Table) {
	makeAgain := func(ctx context.Context, _ step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
		return keptedits.AfterStep(ctx, e.env, s)
	}
	for id, s := range steps {
		steps[id] = s.Then(step.Step{Actions: makeAgain})
	}
}

// stepOf returns a step of the run. Whichever is the last also completes the run.
func (e *Executor) stepOf(s plan.Planned) step.Step {
	if s.Last {
		return e.steps[s.ID].Then(e.finalStep(s))
	}
	return e.steps[s.ID]
}
