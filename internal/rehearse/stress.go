package rehearse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labgate"
)

// stressExecutor is a lab's executor that adds to the steps tests that are too risky for a real cluster: workers boot
// with the cluster's audited failures, canaries reboot, and the whole control plane is replaced at once.
type stressExecutor struct {
	reconcile.Executor
	cfg Config
	lab *lab.Lab

	begun          bool               // the actions before the plan have been queued
	lastStepQueued int                // the number of the last step whose extra actions have been queued
	pending        []reconcile.Action // queued actions that have not begun
	err            error              // from building the actions
}

// Actions returns the remaining actions of step s, then extra ones such as reboots, too risky for a real cluster.
func (t *stressExecutor) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if !t.begun {
		t.begun = true
		t.enqueueBeforePlan()
	}
	if len(t.pending) == 0 && t.lastStepQueued < s.Number {
		own, err := t.Executor.Actions(ctx, s)
		if err != nil || slices.ContainsFunc(own, func(a reconcile.Action) bool { return a.Do != nil }) {
			return own, err
		}
		for _, check := range own { // the executor never reports check-only actions as done
			t.enqueue(check)
		}
		t.lastStepQueued = s.Number
		t.enqueueAfterStep(s)
	}
	return t.pending, t.err
}

// enqueue adds an action that stays pending until it begins.
func (t *stressExecutor) enqueue(a reconcile.Action) {
	do := a.Do
	a.Do = func(ctx context.Context, progress func(string)) error {
		t.pending = t.pending[1:]
		if do == nil {
			return nil
		}
		return do(ctx, progress)
	}
	t.pending = append(t.pending, a)
}

// newAction returns an action on a node, or on the cluster if node is empty. With a nil do it only checks the gates.
func (t *stressExecutor) newAction(node, what string, do func(context.Context) error, gates ...labgate.Kind) reconcile.Action {
	a := reconcile.Action{ID: node + " " + what, Node: node, What: what, Timeout: 2 * time.Minute}
	if do != nil {
		a.Do = func(ctx context.Context, _ func(string)) error { return do(ctx) }
	}
	for _, kind := range gates {
		gate, err := labgate.New(t.lab, t.cfg.Cluster.Name, kind, node)
		a.Gates, t.err = append(a.Gates, gate), cmp.Or(t.err, err)
	}
	return a
}

// newBootAction returns an action after which a worker has to join.
func (t *stressExecutor) newBootAction(node, what string, do func(context.Context) error) reconcile.Action {
	up := labgate.DaemonReady
	if t.cfg.usesKopsWorkers() {
		up = labgate.Booted
	}
	a := t.newAction(node, what, do, up, labgate.ReachesAPI, labgate.NodeReady)
	a.Abort = func(context.Context) (string, error) { return t.lab.Tail(node) }
	return a
}

// failingBootTimeout is how long to wait for a worker with a boot failure. A healthy one joins in under three seconds.
const failingBootTimeout = 10 * time.Second

// enqueueBeforePlan boots a worker with the failure that the audit found, as autoscaling may before any step has fixed
// it.
func (t *stressExecutor) enqueueBeforePlan() {
	for _, n := range t.newestWorkers() {
		if bootFailure := t.cfg.bootFailure(n.Group); bootFailure != lab.NoBootFailure {
			what := fmt.Sprintf("boot a new worker that fails the requirement %s, as in the real cluster (%s)", t.cfg.auditVerdict(n.Group).BrokenLink, bootFailure)
			a := t.newBootAction(n.Name, what, func(ctx context.Context) error { return t.lab.Replace(ctx, n.Name, bootFailure) })
			for i := range a.Gates {
				a.Gates[i].Within = failingBootTimeout
			}
			t.enqueue(a)
		}
	}
}

// newestWorkers returns the worker of each group that joined last.
func (t *stressExecutor) newestWorkers() (nodes []lab.Node) {
	for _, n := range t.lab.Layout().Workers() {
		nodes = append(slices.DeleteFunc(nodes, func(old lab.Node) bool { return old.Group == n.Group }), n)
	}
	return nodes
}

// enqueueAfterStep adds the actions that end a step. The last one checks every node, even if the step changes only the
// cloud.
func (t *stressExecutor) enqueueAfterStep(s plan.Planned) {
	gates := []labgate.Kind{labgate.Healthy, labgate.AllReachAPI}
	switch {
	case s.ID.IsCanary():
		for _, n := range t.newestWorkers() {
			t.enqueue(t.newBootAction(n.Name, "reboot it", func(ctx context.Context) error { return t.lab.Reboot(ctx, n.Name, lab.RebootTime) }))
		}
	case s.ID.ReplacesAll(cluster.RoleNode):
		gates = append(gates, labgate.NoGossipOnWorkers)
	case reservesFloatingIPs(s) && t.cfg.usesFloatingIPs():
		t.enqueue(t.newAction("", "start muster-agent hold on the control plane", t.lab.StartFloatingIPs, labgate.FloatingIPsRespond))
	case s.ID.Replaces() == cluster.RoleControlPlane && t.cfg.usesFloatingIPs():
		t.enqueue(t.newAction("", "stop the workers, and replace each control-plane node with one that has a different IP address", t.replaceControlPlaneUnseen, labgate.FloatingIPsRespond, labgate.Healthy))
		for _, n := range t.lab.Layout().Workers() {
			t.enqueue(t.newBootAction(n.Name, "boot it with only its original list of API addresses", func(ctx context.Context) error { return t.lab.PowerOnAsNew(ctx, n.Name) }))
		}
	}
	t.enqueue(t.newAction("", "check that every worker can reach the API", nil, gates...))
}

// replaceControlPlaneUnseen replaces the whole control plane while all workers are off, so that only their address list
// can lead them to it.
func (t *stressExecutor) replaceControlPlaneUnseen(ctx context.Context) error {
	layout := t.lab.Layout()
	for _, n := range layout.Workers() {
		if err := t.lab.PowerOff(ctx, n.Name); err != nil {
			return err
		}
	}
	for _, n := range layout.ControlPlane() {
		if err := t.lab.ChangeAddress(ctx, n.Name); err != nil {
			return err
		}
	}
	return nil
}
