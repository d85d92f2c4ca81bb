// Package loadbalancer has the steps that prepare the API's load balancer for workers, and that delete a Classic Load Balancer.
package loadbalancer

import (
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

type balancer struct{ env *step.Env }

// Steps returns the steps make-balancer, expose and drop-classic.
func Steps(env *step.Env) step.Table {
	b := balancer{env}
	create := b.createOnAWS
	if !env.OnAWS() {
		create = b.createOnOtherClouds
	}
	return step.Table{
		plan.StepMakeBalancer: {Actions: create, Changes: b.creationChanges},
		plan.StepExpose:       {Actions: b.exposePorts, Changes: b.exposeChanges},
		plan.StepDropClassic:  {Actions: b.deleteClassic, Changes: classicDeletions},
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
