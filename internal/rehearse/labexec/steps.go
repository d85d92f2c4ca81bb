package labexec

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

// Actions observes the lab and returns the actions that remain to carry out plan step s on it.
func (e *Executor) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	v, err := e.fetchLabState(ctx)
	if err != nil {
		return nil, err
	}
	l := actionBuilder{Executor: e, view: v, rollback: s.Reverts}
	add, ok := map[plan.StepID]func(){
		plan.StepServe:     l.addServeWorkersActions,
		plan.StepExpose:    func() { l.addExpose(); l.addCloudEffects(s) },
		plan.StepProve:     l.addWorkerEndpointChecks,
		plan.StepWithdraw:  func() { l.addDeclaration(s, func(d *lab.Declared) { d.TemporaryRecord = false }) },
		plan.StepAddPolicy: func() { l.addPolicy(s) },
		plan.StepRemovePolicy: func() {
			l.addDeclaration(s, func(d *lab.Declared) { d.Policy, d.ControlPlaneRole.Policy = false, false })
		},
		plan.StepAddAgent:            func() { l.addDeclaration(s, func(d *lab.Declared) { d.Agent = true }) },
		plan.StepRemoveAgent:         func() { l.addDeclaration(s, func(d *lab.Declared) { d.Agent = false }) },
		plan.StepSetNone:             func() { l.addDeclaration(s, func(d *lab.Declared) { d.None = true }) },
		plan.StepUnsetNone:           func() { l.addDeclaration(s, func(d *lab.Declared) { d.None = false }) },
		plan.StepUpdateWorkers:       func() { l.addUpdate(s) },
		plan.StepUpdateWorkersHeld:   func() { l.addUpdate(s) },
		plan.StepUpdateControlPlane:  func() { l.addUpdate(s) },
		plan.StepRestoreWorkers:      func() { l.addRestore(s, l.rollBackWorkerUpdate) },
		plan.StepRestoreControlPlane: func() { l.addRestore(s, rollBackControlPlaneUpdate) },
		plan.StepCanary:              l.addCanaries,
		plan.StepRollWorkers:         l.addOutdatedWorkerReplacements,
		plan.StepRollControlPlane:    l.addControlPlaneRoll,
		plan.StepRemoveDNSController: func() {
			l.addDeclaration(s, func(d *lab.Declared) { d.Controller, d.Kept, d.AddonEmpty = false, false, false })
		},
		plan.StepNarrow:     func() { l.addDeclaration(s, func(d *lab.Declared) { d.Lookup = false }) },
		plan.StepClosePorts: func() { l.addDeclaration(s, func(d *lab.Declared) { d.Ports = false }) },
		plan.StepScrub:      func() { l.addDeclaration(s, func(d *lab.Declared) { d.Before = nil }) },
	}[s.ID]
	if !ok && e.simulated {
		add, ok = func() { l.addCloudEffects(s) }, true
	}
	if !ok {
		return nil, fmt.Errorf("a lab cannot run step %s (%s), because it simulates only what is in its manifest", s.ID, s.Title)
	}
	add()
	return l.actions, l.err
}

// StartsServing reports whether a step makes the control plane serve workers that do not gossip.
func StartsServing(s plan.Planned) bool { return s.ID == plan.StepServe || s.ID == plan.StepExpose }

// actionBuilder collects the actions of one step.
type actionBuilder struct {
	*Executor
	view
	rollback bool // the step belongs to a rollback
	actions  []reconcile.Action
	err      error
}

// add appends an action to the step, with the checks that must pass after it and a default timeout.
func (l *actionBuilder) add(a reconcile.Action) {
	var err error
	if a.Gates, err = l.gatesFor(a.ID); err != nil {
		l.err = cmp.Or(l.err, err)
	}
	a.Timeout = cmp.Or(a.Timeout, 2*time.Minute)
	l.actions = append(l.actions, a)
}

// describe returns the description of an action that fits the plan. In the simulation of a real cluster, Muster's binaries
// play the parts of protokube and kops-controller, and the plan's reader knows nothing of them.
func (l *actionBuilder) describe(inLab, inCluster string) string {
	if l.problem.Via == plan.Lab {
		return inLab
	}
	return inCluster
}

// operationFunc returns the Do of an action that is one operation of the lab.
func (l *actionBuilder) operationFunc(o labctl.Operation, group, node string) func(context.Context, func(string)) error {
	return func(ctx context.Context, _ func(string)) error { return l.lab.Operate(ctx, o, group, node) }
}

// addDeclaration adds the action for step s that applies change to the lab's simulated spec and cloud state, unless it
// would change nothing.
func (l *actionBuilder) addDeclaration(s plan.Planned, change func(*lab.Declared)) {
	after := cloneDeclared(l.declared)
	change(&after)
	if equalDeclared(after, l.declared) {
		return
	}
	a := reconcile.Action{ID: string(s.ID), What: s.Title, Do: func(ctx context.Context, _ func(string)) error {
		return l.lab.Declare(ctx, change)
	}}
	l.add(a)
}

// addServeWorkersActions adds an action for each control-plane node that does not accept new workers yet.
func (l *actionBuilder) addServeWorkersActions() {
	for _, n := range l.controlPlane() {
		if n.Serves {
			continue
		}
		l.add(reconcile.Action{
			ID: "serve " + n.Name, What: l.describe("start serving enrollment and API addresses to workers", "accept requests from new workers"),
			Group: n.Group, Node: n.Name, Do: l.operationFunc(labctl.ServeDiscovery, "", n.Name),
		})
	}
}

// addExpose adds the actions that make the control plane serve new workers and open that port on the load balancer.
func (l *actionBuilder) addExpose() {
	l.addServeWorkersActions() // a lab's control plane serves workers only on request
	if l.Balancer == nil {
		l.err = cmp.Or(l.err, fmt.Errorf("the lab of %s has no load balancer", l.Cluster))
		return
	}
	if l.Balancer.Discovery {
		return
	}
	l.add(reconcile.Action{
		ID: "expose", What: "add the bootstrap port for new workers to the load balancer", Do: l.operationFunc(labctl.ExposeDiscovery, "", ""),
	})
}

// addWorkerEndpointChecks adds a check for each worker that it can reach the API at each new address.
func (l *actionBuilder) addWorkerEndpointChecks() {
	for _, n := range l.workers() {
		l.add(reconcile.Action{
			ID: "prove " + n.Name, What: "connect to each new endpoint", Group: n.Group, Node: n.Name,
		})
	}
}

// saveBefore saves a copy of the lab's simulated spec and cloud state in d.Before for a rollback, unless it has one.
func saveBefore(d *lab.Declared) {
	if d.Before == nil {
		before := cloneDeclared(*d)
		d.Before = &before
	}
}

// stateAfter returns the state that the planner expects of a step.
func (l *actionBuilder) stateAfter(s plan.Planned) plan.State {
	after, err := l.problem.After(s.ID, l.planState(l.view))
	l.err = cmp.Or(l.err, err)
	return after
}

// addCloudEffects adds a step's effects on the simulated cluster's cloud, if the lab simulates a real cluster.
func (l *actionBuilder) addCloudEffects(s plan.Planned) {
	if l.simulated {
		after := l.stateAfter(s)
		l.addDeclaration(s, func(d *lab.Declared) { Declare(d, after) })
	}
}

// addPolicy adds the temporary IAM policy to the roles that the planner expects to get it.
func (l *actionBuilder) addPolicy(s plan.Planned) {
	after := l.stateAfter(s)
	l.addDeclaration(s, func(d *lab.Declared) {
		d.Policy, d.ControlPlaneRole.Policy = after.WorkersTemporaryPolicy || !l.simulated, after.ControlPlaneTemporaryPolicy
	})
}

// addUpdate adds an update of the launch templates, with its side effects.
func (l *actionBuilder) addUpdate(s plan.Planned) {
	after := l.stateAfter(s)
	rendered := l.problem.RenderedClass(after)
	l.addDeclaration(s, func(d *lab.Declared) {
		saveBefore(d)
		d.Quiet = after.ControlPlaneTemplateNoGossip
		if l.simulated {
			Declare(d, after)
		}
		if after.WorkerTemplates == plan.ClassSet(rendered) {
			for g := range d.Templates {
				d.Templates[g] = launchTemplateOf(rendered)
			}
		}
	})
}

// addRestore adds a rollback action in which change restores part of the state saved before the launch template update.
func (l *actionBuilder) addRestore(s plan.Planned, change func(d *lab.Declared, before lab.Declared)) {
	if l.declared.Before == nil {
		return // nothing was updated
	}
	l.addDeclaration(s, func(d *lab.Declared) {
		if d.Before != nil {
			change(d, *d.Before)
		}
	})
}

// rollBackWorkerUpdate restores in d the workers' launch templates, and the IAM and add-ons that changed with them.
// Via kOps that update is not limited to the workers.
func (l *actionBuilder) rollBackWorkerUpdate(d *lab.Declared, before lab.Declared) {
	if l.problem.Via == plan.Kops {
		rollBackControlPlaneUpdate(d, before)
	}
	d.Templates, d.BoothookUnapplied = maps.Clone(before.Templates), before.BoothookUnapplied
	d.Lookup, d.Controller, d.AddonEmpty = before.Lookup, before.Controller, false
	d.ControlPlaneRole.Denied = d.ControlPlaneRole.OldNodeup && before.ControlPlaneRole.Denied
}

// rollBackControlPlaneUpdate restores in d the control plane's launch templates, and the related IAM and add-ons.
func rollBackControlPlaneUpdate(d *lab.Declared, before lab.Declared) {
	d.Quiet, d.Lookup, d.Controller, d.AddonEmpty = before.Quiet, before.Lookup, before.Controller, false
	d.ControlPlaneRole.OldNodeup, d.ControlPlaneRole.Denied = before.ControlPlaneRole.OldNodeup && !before.ControlPlaneRole.Denied, false
}

// addControlPlaneRoll adds an action per control-plane node that swaps muster-peer for muster-agent, or back.
func (l *actionBuilder) addControlPlaneRoll() {
	for _, n := range l.controlPlane() {
		a := reconcile.Action{ID: "replace " + n.Name, Group: n.Group, Node: n.Name, Replaces: 1}
		switch {
		case l.declared.Quiet && (runsGossip(n) || !runsComponent(n, lab.Agent)):
			a.What, a.Do = l.describe("replace muster-peer with muster-agent", "replace it with a node without gossip"), l.operationFunc(labctl.LeaveGossip, "", n.Name)
			l.add(a)
		case !l.declared.Quiet && !runsGossip(n):
			a.What, a.Do = l.describe("start muster-peer again", "replace it with a node that uses gossip"), l.operationFunc(labctl.JoinGossip, "", n.Name)
			l.add(a)
		}
	}
}

func runsComponent(n labctl.NodeStatus, p lab.Component) bool {
	_, up := n.Components[p]
	return up
}

func cloneDeclared(d lab.Declared) lab.Declared {
	d.Templates = maps.Clone(d.Templates)
	return d
}

// equalDeclared compares two states of the simulated spec and cloud. It ignores the content of their Before fields.
func equalDeclared(a, b lab.Declared) bool {
	if (a.Before == nil) != (b.Before == nil) || !maps.Equal(a.Templates, b.Templates) {
		return false
	}
	a.Before, b.Before, a.Templates, b.Templates = nil, nil, nil, nil
	return fmt.Sprint(a) == fmt.Sprint(b)
}
