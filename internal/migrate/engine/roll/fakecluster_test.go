package roll_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/handover"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// fakeCluster is a cluster in virtual time, with groups that behave as Auto Scaling groups do. It is the roll's
// Cluster, Cloud and Supervisor, and it fails the test when the roll breaks an invariant. It checks against its own
// state, never the roll's.
type fakeCluster struct {
	t     *testing.T
	began time.Time

	mu       sync.Mutex // guards what follows
	groups   []*group
	launched int
	failures []roll.Failure
	// pinned is a group whose nodes are the only ones that can run a critical pod.
	pinned *group
	orders roll.Controls
	// hook is called before each call of the roll, with the lock held. An error fails the call.
	hook func(call string) error
	// losesAnswer makes a call fail after it has taken effect.
	losesAnswer func(call string) bool
	// launch configures each new machine.
	launch      func(*machine)
	observeTime time.Duration
	drainTime   time.Duration
	// deregistrationDelay is how long load balancers keep their connections.
	deregistrationDelay time.Duration
	onlyAPITargets      bool // the control plane is behind no other load balancer
	otherAPI            bool // the kubeconfig leads to another cluster
	lockLost            bool
	journal             roll.Journal
	mostMachines        int // that the account's quota allows; 0 for any number
	mostAway            int // the largest limit that has been in effect
	transcript          strings.Builder
	quiet               bool
	// launchesSuccessorFirst is set for a cluster with one control-plane node; see fakehandover_test.go.
	launchesSuccessorFirst bool
	// early is set if the successors of several control-plane nodes are launched before their drains; see fakeearly_test.go.
	early *earlyState
}

type group struct {
	name         string
	controlPlane bool
	goesLast     bool
	desired      int
	budget       limit.Budget
	noCapacity   bool // it launches nothing
	room         int
	// launchFailure is the cloud's reason for that. Default "no capacity".
	launchFailure string
	// enlarged is true from Enlarge until Shrink. extra is 1 from Enlarge until Retire.
	enlarged bool
	extra    int
	machines []*machine
	// owed counts the machines that the roll terminated without surge, and whose replacements do not work yet.
	owed int
}

type machine struct {
	roll.Instance
	// joins is when its Node registers; zero for never.
	joins time.Time
	// problem makes its Node fail validation.
	problem string
	// hasPods is true from registration until a drain ends, and again after an uncordon.
	hasPods, drained     bool
	cordonedBy           string
	tainted, outOfLB     bool
	nodeDeleted, blocked bool // blocked: a PodDisruptionBudget allows no eviction
	replacesOwed         bool
	connectionsEnd       time.Time // of load balancers, after its deregistration
	// waitsForVolumes is true while its predecessor runs. It has then booted at joins, and does not register.
	waitsForVolumes bool
}

func (m *machine) registered() bool {
	return !m.joins.IsZero() && !time.Now().Before(m.joins) && !m.nodeDeleted && !m.Warm && !m.waitsForVolumes
}

func (m *machine) works() bool { return m.registered() && m.problem == "" && !m.Stopped }

const (
	bootTime    = 3 * time.Minute
	joinTimeout = 15 * time.Minute
)

// newFakeCluster returns a cluster with three up-to-date control-plane nodes, and a group of outdated workers for each size.
func newFakeCluster(t *testing.T, budget limit.Budget, sizes ...int) *fakeCluster {
	w := &fakeCluster{t: t, began: time.Now(), drainTime: 59 * time.Second, journal: roll.Journal{Original: map[string]bool{}, Terminating: map[string]bool{}}}
	for _, zone := range "abc" {
		w.addGroup(&group{name: "control-plane-" + string(zone), controlPlane: true, desired: 1})
	}
	for n, size := range sizes {
		w.addGroup(&group{name: "nodes-" + string(rune('a'+n)), desired: size, budget: budget})
	}
	return w
}

func (w *fakeCluster) addGroup(g *group) {
	w.groups = append(w.groups, g)
	for range g.desired {
		m := w.newMachine(g)
		m.Launched, m.joins, m.Outdated = w.began.Add(-24*time.Hour), w.began, !g.controlPlane
		w.journal.Original[m.ID] = true
	}
}

func (w *fakeCluster) newMachine(g *group) *machine {
	w.launched++
	m := &machine{ID: fmt.Sprintf("i-%02d", w.launched), Addr: fmt.Sprintf("10.0.%d.4", w.launched), Launched: time.Now(), hasPods: true}
	g.machines = append(g.machines, m)
	return m
}

func (w *fakeCluster) outdateControlPlane() {
	for _, g := range w.groups {
		for _, m := range g.machines {
			m.Outdated = m.Outdated || g.controlPlane
		}
	}
}

// interruptDrain leaves a machine as a process does that is killed while it drains its node.
func (w *fakeCluster) interruptDrain(id string) {
	g, m := w.find(id)
	m.Outdated, m.drained, m.cordonedBy, m.outOfLB = true, true, "roll", true
	w.journal.Unfinished = append(w.journal.Unfinished, roll.Replacement{Group: g.name, ID: id})
}

// fill launches the machines that a group lacks.
func (w *fakeCluster) fill(g *group) {
	for !g.noCapacity && w.hasQuota() && g.count(func(m *machine) bool { return !m.Detached && !m.Warm }) < g.capacity() {
		m := w.newMachine(g)
		m.joins, m.waitsForVolumes = time.Now().Add(bootTime), g.controlPlane && len(g.machines) > 1
		if m.replacesOwed = g.owed > 0; m.replacesOwed {
			g.owed--
		}
		if w.launch != nil {
			w.launch(m)
		}
	}
}

func (w *fakeCluster) hasQuota() bool {
	machines := 0
	for _, g := range w.groups {
		machines += len(g.machines)
	}
	return w.mostMachines == 0 || machines < w.mostMachines
}

func (g *group) capacity() int { return g.desired + g.extra }

func (g *group) count(match func(*machine) bool) (n int) {
	for _, m := range g.machines {
		if match(m) {
			n++
		}
	}
	return n
}

func (w *fakeCluster) find(id string) (*group, *machine) {
	for _, g := range w.groups {
		if at := slices.IndexFunc(g.machines, func(m *machine) bool { return m.ID == id }); at >= 0 {
			return g, g.machines[at]
		}
	}
	return nil, nil
}

func (w *fakeCluster) machine(id string) *machine {
	_, m := w.find(id)
	return m
}

func (g *group) remove(m *machine) {
	g.machines = slices.DeleteFunc(g.machines, func(other *machine) bool { return other == m })
	if len(g.machines) > 0 {
		g.machines[0].waitsForVolumes = false
	}
}

func (w *fakeCluster) logf(format string, args ...any) {
	if !w.quiet {
		since := time.Since(w.began)
		fmt.Fprintf(&w.transcript, "%02d:%02d  %s\n", int(since.Minutes()), int(since.Seconds())%60, fmt.Sprintf(format, args...))
	}
}

// do changes the cluster from outside the roll.
func (w *fakeCluster) do(what string, change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logf("# %s", what)
	change()
}

// at schedules such a change. The odd nanosecond keeps it from coinciding with a call, whose order would be left to chance.
func (w *fakeCluster) at(after time.Duration, what string, change func()) {
	timer := time.AfterFunc(after+time.Nanosecond, func() { w.do(what, change) })
	w.t.Cleanup(func() { timer.Stop() })
}

// call performs a call of the roll about a machine, which may be gone.
func (w *fakeCluster) call(ctx context.Context, name, id string, effect func(*group, *machine)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.enter(ctx, name); err != nil {
		return err
	}
	if g, m := w.find(id); m != nil {
		effect(g, m)
	}
	if w.losesAnswer != nil && w.losesAnswer(name) {
		return errors.New(name + ": no answer")
	}
	return nil
}

func (w *fakeCluster) enter(ctx context.Context, name string) error {
	if w.hook != nil && ctx.Err() == nil {
		if err := w.hook(name); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (w *fakeCluster) Observe(ctx context.Context) (roll.Snapshot, error) {
	time.Sleep(w.observeTime)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.enter(ctx, "observe"); err != nil {
		return roll.Snapshot{}, err
	}
	if w.launchesSuccessorFirst && !w.onlyNodeServes() {
		return roll.Snapshot{}, errors.New("the API is down")
	}
	s := roll.Snapshot{Failures: w.failures}
	if w.pinned != nil && w.pinned.count(func(m *machine) bool { return m.works() && m.cordonedBy == "" }) == 0 {
		s.Failures = append(slices.Clone(s.Failures), roll.Failure{Subject: "system-cluster-critical pod kube-system/controller-0", Reason: "is pending"})
	}
	for _, g := range w.groups {
		w.fill(g)
		seen := roll.Group{Name: g.name, ControlPlane: g.controlPlane, GoesLast: g.goesLast, Desired: g.desired, Budget: g.budget, Room: g.room}
		for _, m := range g.machines {
			i := m.Instance
			if m.registered() && !w.otherAPI {
				i.Node = &roll.Node{Name: m.ID, Problem: m.problem, Cordoned: m.cordonedBy != "", Draining: m.drained && m.cordonedBy != "", Tainted: m.tainted}
				i.Node.AwaitsTest = m.problem == untested
			}
			if g.controlPlane && !w.launchesSuccessorFirst {
				i.Target = &roll.Target{Registered: !m.outOfLB, APIServerReady: i.Node != nil, OnlyAPI: w.onlyAPITargets}
				w.addStrictCheck(&i)
			}
			seen.Instances = append(seen.Instances, i)
		}
		s.Groups = append(s.Groups, seen)
	}
	return s, nil
}

func (w *fakeCluster) Drain(ctx context.Context, node string, _ func(string)) error {
	wait, blocked := time.Duration(0), false
	err := w.call(ctx, "drain", node, func(g *group, m *machine) {
		if m.cordonedBy == "" {
			m.cordonedBy = "roll"
		}
		if wait, blocked = w.drainTime, m.blocked; blocked {
			wait = 15 * time.Minute
		}
		if !m.outOfLB && !(g.controlPlane && w.launchesSuccessorFirst) {
			w.t.Errorf("%s is drained while load balancers send to it", m.ID)
		}
		m.drained = true
		w.checkLimit()
	})
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(wait):
	}
	if blocked {
		return fmt.Errorf("drain node %s: blocked by a PodDisruptionBudget", node)
	}
	return w.call(ctx, "drained", node, func(_ *group, m *machine) { m.hasPods = m.cordonedBy == "" })
}

func (w *fakeCluster) Uncordon(ctx context.Context, node string) error {
	return w.call(ctx, "uncordon", node, func(_ *group, m *machine) {
		if m.drained = false; m.cordonedBy == "roll" {
			m.cordonedBy, m.hasPods = "", true
			w.logf("uncordoned %s", node)
		}
	})
}

func (w *fakeCluster) Taint(ctx context.Context, node string, tainted bool) error {
	return w.call(ctx, "taint", node, func(_ *group, m *machine) { m.tainted = tainted })
}

func (w *fakeCluster) Detach(ctx context.Context, i roll.Instance) error {
	return w.call(ctx, "detach", i.ID, func(g *group, m *machine) {
		if g.budget.Surge == 0 {
			w.t.Errorf("%s is detached from a group that cannot surge", m.ID)
		}
		m.Detached = true
		w.checkLimit()
	})
}

func (w *fakeCluster) Attach(ctx context.Context, _ string, detached, surplus []string, confirm func(context.Context, string) (bool, error)) (err error) {
	for _, id := range detached {
		attached := false
		if err := w.call(ctx, "attach", id, func(g *group, m *machine) {
			if attached = m.Detached; attached {
				m.Detached, m.outOfLB = false, false
				w.logf("attached %s", id)
			}
		}); err != nil {
			return err
		}
		if !attached || len(surplus) == 0 {
			continue
		}
		ok, refused := confirm(ctx, surplus[0])
		if ok {
			refused = w.Terminate(ctx, roll.Instance{ID: surplus[0]}, nil)
		} else {
			refused = errors.Join(refused, w.call(ctx, "detach again", id, func(_ *group, m *machine) { m.Detached = true }))
		}
		err, surplus = errors.Join(err, refused), surplus[1:]
	}
	return err
}

func (w *fakeCluster) StopTraffic(ctx context.Context, i roll.Instance) error {
	_, err := w.stopTraffic(ctx, i.ID)
	return err
}

func (w *fakeCluster) Deregister(ctx context.Context, i roll.Instance, _ func(string)) error {
	connectionsEnd, err := w.stopTraffic(ctx, i.ID)
	time.Sleep(time.Until(connectionsEnd))
	return err
}

func (w *fakeCluster) stopTraffic(ctx context.Context, id string) (connectionsEnd time.Time, err error) {
	err = w.call(ctx, "deregister", id, func(g *group, m *machine) {
		if !m.outOfLB && m.Outdated {
			m.connectionsEnd = time.Now().Add(w.deregistrationDelay)
		}
		m.outOfLB, connectionsEnd = !g.controlPlane || !w.launchesSuccessorFirst, m.connectionsEnd
	})
	return connectionsEnd, err
}

func (w *fakeCluster) Register(ctx context.Context, i roll.Instance) error {
	return w.call(ctx, "register", i.ID, func(_ *group, m *machine) { m.outOfLB = false })
}

func (w *fakeCluster) Terminate(ctx context.Context, i roll.Instance, _ func(string)) error {
	return w.call(ctx, "terminate", i.ID, func(g *group, m *machine) {
		switch {
		case w.lockLost:
			w.t.Errorf("%s is terminated without the lock", m.ID)
		case !w.journal.Terminating[m.ID]:
			w.t.Errorf("%s is terminated without a journal entry", m.ID)
		case m.hasPods && !m.joins.IsZero() && !time.Now().Before(m.joins) && !m.Stopped && !m.Warm:
			w.t.Errorf("%s has registered, and is terminated undrained", m.ID)
		case m.Outdated && g.controlPlane && !w.launchesSuccessorFirst && (!m.outOfLB || time.Now().Before(m.connectionsEnd)):
			w.t.Errorf("%s is terminated while the load balancer sends to it", m.ID)
		case g.extra > 0:
			w.t.Errorf("%s is terminated while its group is enlarged, so two successors could wait for its volumes", m.ID)
		}
		g.remove(m)
		if g.controlPlane && w.groups[1].controlPlane && w.workingControlPlane() < 2 { // a single node has no quorum to keep
			w.t.Errorf("etcd loses its quorum with %s", m.ID)
		}
		if !m.Detached && m.Outdated && m.works() && g.count(func(m *machine) bool { return !m.Detached && !m.Warm }) < g.desired {
			g.owed++
		}
	})
}

func (w *fakeCluster) workingControlPlane() (n int) {
	for _, g := range w.groups {
		if g.controlPlane {
			n += g.count((*machine).works)
		}
	}
	return n
}

// checkLimit fails the test if the roll has more nodes away than the limit allows.
func (w *fakeCluster) checkLimit() {
	var workers []limit.Group
	detached, unavailable := 0, 0
	for _, g := range w.groups {
		if !g.controlPlane {
			workers = append(workers, limit.Group{Name: g.name, Size: g.desired, Spec: g.budget})
		}
		detached += g.count(func(m *machine) bool { return m.Detached && m.Outdated })
		// A new machine can take the place of any old one, so a detached machine that is drained may be covered by one that
		// was launched for another.
		drained := func(m *machine) bool { return m.drained && m.cordonedBy != "" && m.works() }
		uncovered := g.count(func(m *machine) bool {
			return drained(m) && !m.Detached || m.replacesOwed && time.Now().Before(m.joins)
		})
		unavailable += max(g.count(drained), g.owed+uncovered)
	}
	w.mostAway = max(w.mostAway, limit.Resolve(w.orders.MaxAway, workers).MostAway())
	if detached > w.mostAway || unavailable > w.mostAway {
		w.t.Errorf("%d nodes are detached and %d unavailable; the limit is %d", detached, unavailable, w.mostAway)
	}
}

var errLockLost = errors.New("the lock was lost")

func (w *fakeCluster) Controls(ctx context.Context) (roll.Controls, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checkLimit()
	return w.orders, context.Cause(ctx)
}

func (w *fakeCluster) CheckLock(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lockLost {
		return errLockLost
	}
	return context.Cause(ctx)
}

func (w *fakeCluster) Begin(r roll.Replacement) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.journal.Unfinished, r) {
		w.journal.Unfinished = append(w.journal.Unfinished, r)
	}
	return nil
}

func (w *fakeCluster) Terminating(id, reason string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.journal.Terminating[id] = true
	w.logf("terminating %s: %s", id, reason)
	return nil
}

func (w *fakeCluster) Finish(_ context.Context, done []roll.Replacement, p roll.Progress) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var ids []string
	for _, r := range done {
		ids = append(ids, r.ID)
	}
	w.journal.Unfinished = slices.DeleteFunc(w.journal.Unfinished, func(r roll.Replacement) bool { return slices.Contains(done, r) })

	what := "replaced"
	if done[0].OnlyLaunch {
		what = "launched the successor of"
	}
	w.logf("%s %s; %s", what, strings.Join(ids, " "), p)
	if !p.Validated {
		w.logf("the cluster does not pass validation yet")
	}
	return nil
}

func (w *fakeCluster) Log(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logf("%s", line)
}

// newRoll returns the roll of a new process, with kOps's timings.
func (w *fakeCluster) newRoll(o roll.Options) *roll.Roll {
	w.mu.Lock()
	defer w.mu.Unlock()
	o.JoinTimeout, o.MinReady, o.Journal = joinTimeout, 10*time.Second, w.journal
	o.Journal.Unfinished, o.Journal.Terminating = slices.Clone(w.journal.Unfinished), maps.Clone(w.journal.Terminating)
	c := roll.Config{Options: o, Cluster: w, Cloud: w, Supervisor: w, Interval: 5 * time.Second, PostDrainDelay: 5 * time.Second}
	if w.launchesSuccessorFirst && o.ControlPlane {
		c.Handover = w.newHandover()
	}
	if w.early != nil && o.ControlPlane {
		c.EarlyHandover = handover.NewEarly(w.observeControlPlane, w.handoverConfig())
	}
	return roll.New(c)
}

// run runs a roll, cleans up if it fails, and returns what happened.
func (w *fakeCluster) run(o roll.Options) string {
	r := w.newRoll(o)
	switch err := r.Run(w.t.Context()); {
	case err == nil:
		w.Log("done")
	case errors.Is(err, roll.ErrPaused) && !errors.Is(err, roll.ErrPausedMidway):
		w.Log("paused")
	default:
		w.Log("stopped: " + err.Error())
		note, err := r.CleanUp(w.t.Context())
		if err != nil {
			note += "the cleanup failed: " + err.Error()
		}
		if note != "" {
			w.Log(note)
		}
	}
	defer w.transcript.Reset()
	return w.transcript.String()
}

// describe lists the machines.
func (w *fakeCluster) describe() string {
	var b strings.Builder
	for _, g := range w.groups {
		b.WriteString(g.name + ":")
		for _, m := range g.machines {
			b.WriteString(" " + m.ID)
			for _, mark := range []struct {
				is   bool
				text string
			}{{m.Outdated, "outdated"}, {m.Detached, "detached"}, {m.cordonedBy != "", "cordoned"}, {m.tainted, "tainted"}, {m.outOfLB, "deregistered"}} {
				if mark.is {
					b.WriteString("," + mark.text)
				}
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}
