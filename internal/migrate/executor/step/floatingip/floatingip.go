// Package floatingip has the steps of a plan that gives the control plane floating IPs, in place of a load balancer.
package floatingip

import (
	"context"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/endpointcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
)

// Reserver reserves an address for a group, in the subnet of one of its instances. It is idempotent.
type Reserver interface {
	Reserve(ctx context.Context, group, instance string) (cloud.Reservation, error)
}

// Config configures a plan that uses floating IPs instead of a load balancer.
type Config struct {
	// Subnets reserves the addresses. Required.
	Subnets Reserver
	// Agent is the binary that new nodes download; the executor sets Cluster and Servers. Without it, a pass that
	// installs the agent does not start.
	Agent kopshook.Config
	// Image has muster-agent as its entry point, and runs on the existing control-plane nodes. Without it, a pass that
	// needs the DaemonSet does not start.
	Image string
	// Mesh reads the cluster's gossip mesh. If nil, the plan cannot be rolled back.
	Mesh Mesh
}

type manager struct {
	env       *step.Env
	config    Config
	endpoints endpointcheck.Checker
}

// Wrap adds the steps of a plan that uses floating IPs, and makes a control-plane node valid only when it has its own.
func Wrap(steps step.Table, env *step.Env, c Config, endpoints endpointcheck.Checker, r *replace.Replacer) {
	f := manager{env, c, endpoints}
	serve := step.Step{Actions: f.startDaemonSet, Changes: step.Always(daemonSetChanges(reconcile.Create)...)}
	if c.Image == "" {
		serve.Needs = []string{"the current control-plane nodes run muster-agent in a pod, and this build of Muster has no published image of it; " +
			"pass an image of muster-agent with --agent-image"}
	}
	addAgent := step.Step{Actions: f.editGroups("the instance groups' specs install muster-agent", f.withAgent)}
	if !c.Agent.HasBinary() {
		addAgent.Needs = []string{"new nodes download muster-agent, and this build of Muster is not a published release; " +
			"use a release, or pass --agent-url and --agent-sha256"}
	}
	// A run may have published the floating IPs as a temporary gossip record, although its plan has no step for that.
	withdraw := withTitle("remove the temporary gossip record", steps[plan.StepWithdraw])
	handOver := step.Step{Actions: f.handOver, Changes: step.Always(daemonSetChanges(reconcile.Delete)[0])}

	steps[plan.StepHoldAddresses] = step.Step{Actions: f.reserve, Changes: f.reservationChanges}
	steps[plan.StepServe] = serve
	steps[plan.StepAddAgent] = addAgent
	steps[plan.StepRemoveAgent] = step.Step{Actions: f.editGroups("no instance group's spec installs muster-agent", withoutAgent)}.Then(withdraw)
	steps[plan.StepScrub] = handOver.Then(steps[plan.StepScrub])
	for id, s := range steps {
		if id.Updates() == cluster.RoleControlPlane {
			steps[id] = withdraw.Then(s)
		}
	}
	r.Extend(replace.Extension{Amend: f.validateNodes})
}

// withTitle overrides the title, for a step that runs as part of another.
func withTitle(title string, s step.Step) step.Step {
	actions := s.Actions
	s.Actions = func(ctx context.Context, w step.Snapshot, p plan.Planned) ([]reconcile.Action, error) {
		p.Title = title
		return actions(ctx, w, p)
	}
	return s
}
