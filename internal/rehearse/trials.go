package rehearse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labgate"
)

// trials is a lab's executor, with what nobody would try on a real cluster added to its steps: workers are given the
// cluster's flaws, canaries reboot, a whole control plane is replaced at once.
type trials struct {
	reconcile.Executor
	cfg Config
	lab *lab.Lab

	begun  bool               // the trials before the plan are laid out
	closed int                // the number of the last step whose trials are
	left   []reconcile.Action // those of them that have not been begun
	err    error              // of laying them out
}

// Actions implements [reconcile.Executor].
func (t *trials) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if !t.begun {
		t.begun = true
		t.beforePlan()
	}
	if len(t.left) == 0 && t.closed < s.Number {
		own, err := t.Executor.Actions(ctx, s)
		if err != nil || slices.ContainsFunc(own, func(a reconcile.Action) bool { return a.Do != nil }) {
			return own, err
		}
		for _, look := range own { // those that change nothing are left for ever
			t.once(look)
		}
		t.closed = s.Number
		t.after(s)
	}
	return t.left, t.err
}

// once adds an action that is left until it is begun.
func (t *trials) once(a reconcile.Action) {
	do := a.Do
	a.Do = func(ctx context.Context, say func(string)) error {
		t.left = t.left[1:]
		if do == nil {
			return nil
		}
		return do(ctx, say)
	}
	t.left = append(t.left, a)
}

// trial returns an action on a node, or on the cluster if node is empty; with a nil do, one that only looks.
func (t *trials) trial(node, what string, do func(context.Context) error, gates ...labgate.Kind) reconcile.Action {
	a := reconcile.Action{ID: node + " " + what, Node: node, What: what, Limit: 2 * time.Minute}
	if do != nil {
		a.Do = func(ctx context.Context, _ func(string)) error { return do(ctx) }
	}
	for _, kind := range gates {
		gate, err := labgate.Of(t.lab, t.cfg.Cluster.Name, kind, node)
		a.Gates, t.err = append(a.Gates, gate), cmp.Or(t.err, err)
	}
	return a
}

// boot returns a trial after which a worker has to join.
func (t *trials) boot(node, what string, do func(context.Context) error) reconcile.Action {
	up := labgate.DaemonReady
	if t.cfg.kopsWorkers() {
		up = labgate.Booted
	}
	a := t.trial(node, what, do, up, labgate.WaysWork, labgate.NodeReady)
	a.Abort = func(context.Context) (string, error) { return t.lab.Tail(node) }
	return a
}

// flawedBoot is how long a worker with a flaw is waited for. A sound one joins in under three seconds.
const flawedBoot = 10 * time.Second

// beforePlan boots a worker with what the audit found broken on its way, as autoscaling may before any step has mended it.
func (t *trials) beforePlan() {
	for _, n := range t.newest() {
		if flaw := t.cfg.flaw(n.Group); flaw != lab.Sound {
			what := fmt.Sprintf("boot a new worker that fails the requirement %s, as in the real cluster (%s)", t.cfg.verdict(n.Group).BrokenLink, flaw)
			a := t.boot(n.Name, what, func(ctx context.Context) error { return t.lab.Replace(ctx, n.Name, flaw) })
			for i := range a.Gates {
				a.Gates[i].Within = flawedBoot
			}
			t.once(a)
		}
	}
}

// newest returns the worker of each group that joined last.
func (t *trials) newest() (nodes []lab.Node) {
	for _, n := range t.lab.Layout().Workers() {
		nodes = append(slices.DeleteFunc(nodes, func(old lab.Node) bool { return old.Group == n.Group }), n)
	}
	return nodes
}

// after adds the trials that end a step. The last looks at every node, also where the step concerns the cloud alone.
func (t *trials) after(s plan.Planned) {
	gates := []labgate.Kind{labgate.Healthy, labgate.AllWork}
	switch {
	case s.ID.IsCanary():
		for _, n := range t.newest() {
			t.once(t.boot(n.Name, "reboot it", func(ctx context.Context) error { return t.lab.Reboot(ctx, n.Name, lab.RebootTime) }))
		}
	case s.ID.ReplacesAll(cluster.RoleNode):
		gates = append(gates, labgate.WorkersQuiet)
	case reservesFloatingIPs(s) && t.cfg.holds():
		t.once(t.trial("", "start muster-agent hold on the control plane", t.lab.HoldAddresses, labgate.Held))
	case s.ID.Replaces() == cluster.RoleControlPlane && t.cfg.holds():
		t.once(t.trial("", "stop the workers, and replace each control-plane node with one that has a different IP address", t.succeed, labgate.Held, labgate.Healthy))
		for _, n := range t.lab.Layout().Workers() {
			t.once(t.boot(n.Name, "boot it with only its original list of API addresses", func(ctx context.Context) error { return t.lab.PowerOnAsNew(ctx, n.Name) }))
		}
	}
	t.once(t.trial("", "check that every worker can reach the API", nil, gates...))
}

// succeed replaces the whole control plane while no worker looks, so that only their list can lead them to it.
func (t *trials) succeed(ctx context.Context) error {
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
