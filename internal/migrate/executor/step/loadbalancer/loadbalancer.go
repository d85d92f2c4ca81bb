// Package loadbalancer has the steps that prepare the API's load balancer for workers, and that replace a Classic Load Balancer.
package loadbalancer

import (
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

type balancer struct{ env *step.Env }

// Steps returns the steps make-balancer, expose and drop-classic, and for a rollback restore-classic, detach-balancer and unexpose.
func Steps(env *step.Env) step.Table {
	b := balancer{env}
	create := step.Step{Actions: b.createOnAWS, Changes: b.creationChanges}
	switch {
	case !env.OnAWS():
		create.Actions = b.createOnOtherClouds
	case env.Problem.ReplacesClassic():
		create = step.Step{Actions: b.createBesideClassic, Changes: b.besideClassicChanges}
	}
	restore := step.Step{Actions: b.restoreClassic}
	detach := step.Step{Actions: b.detach, Changes: b.detachChanges}
	if !env.ViaTerraform() {
		restore.Needs = env.NeedOldKops() // for the update that ends the rollback
		detach = detach.Then(step.Step{Actions: b.deleteNew, Changes: b.deleteNewChanges})
	}
	return step.Table{
		plan.StepMakeBalancer:   create,
		plan.StepExpose:         {Actions: b.exposePorts, Changes: b.exposeChanges},
		plan.StepDropClassic:    {Actions: b.deleteClassic, Changes: classicDeletions},
		plan.StepRestoreClassic: restore,
		plan.StepDetachBalancer: detach,
		plan.StepUnexpose:       {Actions: b.unexpose, Changes: b.unexposeChanges},
	}
}

const noBalancer = "the API has no Network Load Balancer"

// name returns the name of the API's load balancer or, if there is none yet, kOps's name for it.
func (b balancer) name(w step.Snapshot) string {
	if lb, ok := w.Cloud.APIBalancer(); ok {
		return lb.Name
	}
	return "api." + b.env.Problem.Cluster
}
