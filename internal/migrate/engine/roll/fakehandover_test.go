package roll_test

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/handover"
)

// keepOneControlPlaneNode makes the cluster one whose only control-plane node hands over to its successor.
func (w *fakeCluster) keepOneControlPlaneNode() {
	w.groups, w.launchesSuccessorFirst = slices.Delete(w.groups, 1, 3), true
}

// onlyNodeServes reports whether the API of such a cluster answers.
func (w *fakeCluster) onlyNodeServes() bool {
	w.fill(w.groups[0])
	return w.groups[0].count(func(m *machine) bool { return m.registered() && !m.outOfLB }) > 0
}

func (w *fakeCluster) newHandover() *handover.Handover {
	g := onlyGroup{w, w.groups[0]}
	return handover.New(g, g, w.handoverConfig())
}

func (w *fakeCluster) handoverConfig() handover.Config {
	discarding := func(id, reason string) error {
		w.Log("terminating " + id + ": " + reason)
		return nil
	}

	return handover.Config{CheckLock: w.CheckLock, Discarding: discarding, Log: w.Log, Interval: 10 * time.Second, BootTimeout: 4 * time.Minute}
}

// DrainExceptAddons leaves pods on the node, so that the test fails if no other drain precedes its termination.
func (w *fakeCluster) DrainExceptAddons(ctx context.Context, node string, log func(string)) error {
	err := w.Drain(ctx, node, log)

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.groups[0].machines {
		m.hasPods = m.hasPods || m.Outdated && m.registered()
	}

	return err
}

// onlyGroup is the control plane's group, and the pod that watches a successor. It fails the test when a handover breaks an invariant.
type onlyGroup struct {
	w *fakeCluster
	g *group
}

// call performs a call about the group.
func (o onlyGroup) call(ctx context.Context, name string, effect func(*group)) error {
	o.w.mu.Lock()
	err := o.w.enter(ctx, name)
	if err == nil {
		effect(o.g)
		o.w.fill(o.g)
	}
	o.w.mu.Unlock()
	if err != nil {
		return err
	}
	return o.w.call(ctx, "answer of "+name, "", nil)
}

func (o onlyGroup) Observe(ctx context.Context) (seen handover.Group, _ error) {
	err := o.call(ctx, "observe the group", func(g *group) {
		seen = handover.Group{Name: g.name, Enlarged: g.enlarged}
		for _, m := range g.machines {
			seen.Instances = append(seen.Instances, handover.Instance{
				ID: m.ID, Addr: netip.MustParseAddr(m.Addr), Launched: m.Launched, Running: true, Outdated: m.Outdated, Serving: m.registered() && !m.outOfLB,
			})
		}
	})
	return seen, err
}

// EtcdVolumes finds none: a successor waits for those of its predecessor. Package kopsexec tests one that does not.
func (o onlyGroup) EtcdVolumes(ctx context.Context, _ string) ([]string, error) {
	return nil, o.call(ctx, "list the volumes", func(*group) {})
}

func (o onlyGroup) Enlarge(ctx context.Context) error {
	return o.call(ctx, "enlarge", func(g *group) { g.enlarged, g.extra = true, 1 })
}

func (o onlyGroup) Shrink(ctx context.Context) error {
	return o.call(ctx, "shrink", func(g *group) {
		if g.enlarged, g.extra = false, 0; len(g.machines) > g.desired { // the newest goes
			g.machines = g.machines[:g.desired]
		}
	})
}

func (o onlyGroup) Retire(ctx context.Context, id string) error {
	return o.w.call(ctx, "retire", id, func(g *group, m *machine) {
		ready := func(next *machine) bool { return next.waitsForVolumes && next.hasBooted() && !next.outOfLB }
		switch {
		case o.w.lockLost:
			o.w.t.Errorf("%s is retired without the lock", id)
		case !m.registered():
		case !m.Outdated:
			o.w.t.Errorf("%s serves and is up to date, and is retired", id)
		case !o.w.journal.Terminating[id] || m.hasPods:
			o.w.t.Errorf("%s is retired undrained, or without a journal entry", id)
		case g.count(ready) == 0:
			o.w.t.Errorf("%s is retired without a successor that has booted and is a target", id)
		}
		g.extra = 0
		g.remove(m)
	})
}

func (m *machine) hasBooted() bool { return !m.joins.IsZero() && !time.Now().Before(m.joins) }

func (o onlyGroup) LaunchFailure(ctx context.Context) (failure string, _ error) {
	err := o.call(ctx, "read the activities", func(g *group) {
		if g.noCapacity && len(g.machines) < g.capacity() {
			failure = cmp.Or(g.launchFailure, "no capacity")
		}
	})
	return failure, err
}

// TightenHealthCheck has no effect here, so that each successor is deregistered, and has to be registered again.
func (o onlyGroup) TightenHealthCheck(context.Context) error { return nil }

func (o onlyGroup) RestoreHealthCheck(context.Context) error { return nil }

func (o onlyGroup) Withhold(ctx context.Context, id string) (deregistered bool, _ error) {
	return true, o.w.call(ctx, "stop traffic", id, func(_ *group, m *machine) { m.outOfLB = true })
}

func (o onlyGroup) Register(ctx context.Context, id string) error {
	return o.w.call(ctx, "register", id, func(_ *group, m *machine) { m.outOfLB = false })
}

func (o onlyGroup) Stage(ctx context.Context, _ string, addr netip.Addr) (stage handover.Stage, _ error) {
	o.w.mu.Lock()
	defer o.w.mu.Unlock()
	if o.w.groups[0].count(func(m *machine) bool { return m.Addr == addr.String() && m.hasBooted() }) > 0 {
		stage = handover.APIServerStarted
	}
	return stage, context.Cause(ctx)
}

func (onlyGroup) Stop(context.Context) error { return nil }
