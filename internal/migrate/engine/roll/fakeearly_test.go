package roll_test

import (
	"context"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/handover"
)

// earlyState is the load balancer of a control plane whose successors are launched early.
type earlyState struct {
	obstacle string
	// strictSince is when the health check was tightened; zero while it is kOps's.
	strictSince time.Time
	// failsAfter is how long after that the working API servers turn unhealthy; zero if they never do.
	failsAfter time.Duration
}

// launchEarly outdates the control plane, and has its successors launched before the drains.
func (w *fakeCluster) launchEarly() {
	w.outdateControlPlane()
	w.early, w.onlyAPITargets, w.deregistrationDelay = &earlyState{}, true, 30*time.Second
}

func (e *earlyState) failsAll() bool {
	return !e.strictSince.IsZero() && e.failsAfter > 0 && time.Since(e.strictSince) >= e.failsAfter
}

func (w *fakeCluster) passingStrictCheck() (ids []string) {
	if w.early.strictSince.IsZero() || w.early.failsAll() {
		return nil
	}

	for _, g := range w.groups[:3] {
		for _, m := range g.machines {
			if m.registered() && !m.outOfLB {
				ids = append(ids, m.ID)
			}
		}
	}

	return ids
}

// addStrictCheck adds to a control-plane instance what the load balancer says of it.
func (w *fakeCluster) addStrictCheck(i *roll.Instance) {
	if w.early == nil {
		return
	}

	i.Target.StrictCheck = !w.early.strictSince.IsZero()
	i.Target.Guarded = slices.ContainsFunc(w.passingStrictCheck(), func(id string) bool { return id != i.ID })
	if i.Node != nil && w.early.failsAll() {
		i.Node.Problem = "is unhealthy as a target"
	}
}

func (w *fakeCluster) observeControlPlane(ctx context.Context) (cp handover.ControlPlane, _ error) {
	time.Sleep(time.Millisecond) // so that a launch reports after the actions that begin with it

	for _, g := range w.groups[:3] {
		cloud := memberGroup{onlyGroup{w, g}}
		seen, err := cloud.Observe(ctx)
		if err != nil {
			return cp, err
		}
		cp.Members = append(cp.Members, handover.Member{Group: seen, Cloud: cloud})
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	cp.Obstacle, cp.PassingStrictCheck = w.early.obstacle, w.passingStrictCheck()

	return cp, nil
}

// memberGroup is the group of one of several control-plane nodes. It fails the test when a handover breaks an invariant.
type memberGroup struct{ onlyGroup }

func (m memberGroup) TightenHealthCheck(ctx context.Context) error {
	return m.call(ctx, "tighten", func(*group) {
		if m.w.early.strictSince.IsZero() {
			m.w.early.strictSince = time.Now()
			m.w.logf("the health check is strict")
		}
	})
}

func (m memberGroup) RestoreHealthCheck(ctx context.Context) error {
	return m.call(ctx, "restore", func(*group) {
		if !m.w.early.strictSince.IsZero() {
			m.w.early.strictSince = time.Time{}
			m.w.logf("the health check is restored")
		}
		if m.w.hasEnlargedGroup() {
			m.w.t.Error("the health check is restored while a group is enlarged")
		}
	})
}

func (w *fakeCluster) hasEnlargedGroup() bool {
	return slices.ContainsFunc(w.groups, func(g *group) bool { return g.enlarged })
}

func (m memberGroup) Enlarge(ctx context.Context) error {
	return m.call(ctx, "enlarge", func(g *group) {
		switch since := m.w.early.strictSince; {
		case since.IsZero() || time.Since(since) < 40*time.Second:
			m.w.t.Errorf("%s is enlarged before the strict check has been tried", g.name)
		case m.w.hasEnlargedGroup():
			m.w.t.Errorf("%s is enlarged while another successor may wait", g.name)
		}
		g.enlarged, g.extra = true, 1
	})
}

func (m memberGroup) Retire(ctx context.Context, id string) error {
	w := m.w

	return w.call(ctx, "retire", id, func(g *group, old *machine) {
		switch {
		case w.lockLost:
			w.t.Errorf("%s is retired without the lock", id)
		case !old.registered():
		case !old.Outdated:
			w.t.Errorf("%s serves and is up to date, and is retired", id)
		case !w.journal.Terminating[id] || old.hasPods:
			w.t.Errorf("%s is retired undrained, or without a journal entry", id)
		case !old.outOfLB || time.Now().Before(old.connectionsEnd):
			w.t.Errorf("%s is retired while the load balancer sends to it", id)
		case g.count(func(next *machine) bool { return next.waitsForVolumes }) != 1:
			w.t.Errorf("%s is retired without exactly one successor", id)
		}

		wasMember := old.registered()
		g.extra = 0
		g.remove(old)
		if wasMember && w.workingControlPlane() < 2 {
			w.t.Errorf("etcd loses its quorum with %s", id)
		}
	})
}
