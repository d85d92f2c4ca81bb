//go:build !race

package roll_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

var (
	runs = flag.Uint64("roll.runs", 10_000, "how many seeds TestRandomFaultsBreakNoInvariant runs")
	seed = flag.Uint64("roll.seed", 0, "its only seed, whose transcript is then printed")
)

// The fake cluster checks the invariants: no registered node is terminated undrained or without the lock, etcd keeps
// its quorum, and no more nodes are away than the limit. Once the injected faults have ended, the roll must complete.
func TestRandomFaultsBreakNoInvariant(t *testing.T) {
	first, last := uint64(1), *runs
	if testing.Short() {
		last /= 10 // make test-engine runs all
	}
	if *seed != 0 {
		first, last = *seed, *seed
	}
	var total tally
	for n := first; n <= last && !t.Failed(); n++ {
		synctest.Test(t, func(t *testing.T) {
			f := newFaults(t, n, &total)
			f.run()
			if t.Failed() || *seed != 0 {
				t.Logf("-roll.seed=%d\n%s\n%s", n, &f.transcript, f.describe())
			}
		})
	}
	t.Logf("%d runs: %v", last-first+1, total)
	for _, kind := range faultKinds {
		if total[kind] == 0 && *seed == 0 {
			t.Errorf("no run had the fault %q", kind)
		}
	}
}

type tally map[string]int

var faultKinds = []string{"cordon", "uncordon", "node fails", "instance dies", "critical pod", "wrong context", "lock stolen", "kill", "limit", "scale", "no capacity"}

// faults injects random faults into a random fake cluster.
type faults struct {
	*fakeCluster
	rand    *rand.Rand
	total   tally
	options roll.Options
	kill    context.CancelFunc
	calm    bool // the faults have ended
}

func newFaults(t *testing.T, n uint64, total *tally) *faults {
	if *total == nil {
		*total = tally{}
	}
	r := rand.New(rand.NewPCG(n, 30))
	budget := []limit.Budget{surge, noSurge, {Surge: 2}, {Unavailable: 2}, {Surge: 1, Unavailable: 1}, together, together}[r.IntN(7)]
	f := &faults{fakeCluster: newFakeCluster(t, budget, []int{1 + r.IntN(5), r.IntN(3)}...), rand: r, total: *total, kill: func() {}}
	f.quiet, f.drainTime, f.orders.MaxAway.N = *seed == 0, 19*time.Second, r.IntN(4)
	if budget.Together {
		f.orders.MaxAway.N = 0
		f.groups[3].room = r.IntN(3)
		if r.IntN(3) == 0 {
			f.mostMachines = f.launched + 1 + r.IntN(3)
		}
	}
	if f.options.ControlPlane = r.IntN(3) == 0; f.options.ControlPlane {
		if r.IntN(2) == 0 {
			f.keepOneControlPlaneNode()
			f.total["successor first"]++
		}
		f.outdateControlPlane()
		f.onlyAPITargets, f.deregistrationDelay = n%2 == 0, 30*time.Second
		if !f.launchesSuccessorFirst && n%4 != 1 {
			f.launchEarly()
			f.early.failsAfter = []time.Duration{0, 0, 0, 20 * time.Second, 70 * time.Second}[n%5]
			f.total["early successors"]++
		}
	}
	if f.options.Rollback = r.IntN(4) == 0; f.options.Rollback {
		clear(f.journal.Original) // the migration has launched them all
	}
	f.launch = func(m *machine) {
		m.joins = time.Now().Add(time.Duration(20+r.IntN(60)) * time.Second)
		switch n := r.IntN(25); {
		case f.calm:
		case n == 0:
			m.joins = time.Time{}
		case n == 1:
			m.problem = cniCrash
		}
	}
	// Concurrent calls come in any order, so their luck depends on their name and time and not on the next random number.
	unlucky := func(what string, oneIn uint32) bool {
		return !f.calm && crc32.ChecksumIEEE(fmt.Append(nil, n, what, time.Since(f.began)))%oneIn == 0
	}
	f.hook = func(call string) error {
		if unlucky(call, 31) {
			f.total["failed call"]++
			return errors.New(call + " failed, or its answer is incomplete")
		}
		return nil
	}
	f.losesAnswer = func(call string) bool { return unlucky("answer to "+call, 41) }
	for range r.IntN(6) {
		kind := faultKinds[r.IntN(len(faultKinds))]
		f.at(time.Duration(r.IntN(300))*time.Second, kind, func() { f.inject(kind) })
	}
	return f
}

func (f *faults) inject(kind string) {
	g := f.groups[f.rand.IntN(len(f.groups))]
	if f.calm || len(g.machines) == 0 {
		return
	}
	f.total[kind]++
	switch m := g.machines[f.rand.IntN(len(g.machines))]; kind {
	case "cordon":
		if m.cordonedBy == "" && m.registered() {
			m.cordonedBy = "operator"
		}
	case "uncordon":
		m.cordonedBy, m.hasPods = "", true
	case "node fails":
		m.problem = "is not Ready"
	case "instance dies":
		g.remove(m)
	case "critical pod":
		f.failures = []roll.Failure{coreDNS}
	case "wrong context":
		f.otherAPI = true
		f.kill()
	case "lock stolen":
		f.lockLost = true
	case "kill":
		f.kill()
	case "limit":
		f.orders.MaxAway.N = 1 + f.rand.IntN(4)
	case "no capacity":
		g.noCapacity = true
	case "scale":
		if !g.controlPlane {
			g.desired++
		}
	}
}

// process runs one roll. A process that is killed or has lost the lock cleans up nothing.
func (f *faults) process() error {
	ctx, kill := context.WithCancel(f.t.Context())
	defer kill()
	f.do("a process starts", func() { f.kill, f.lockLost = kill, false })

	if !f.options.ControlPlane && f.groups[3].budget.Together {
		canary := f.options
		canary.Canary = true
		if err := f.roll(ctx, canary); err != nil {
			return err
		}
	}
	return f.roll(ctx, f.options)
}

func (f *faults) roll(ctx context.Context, o roll.Options) error {
	r := f.newRoll(o)
	r.Interval, r.JoinTimeout = 10*time.Second, 3*time.Minute // fewer observations make 10,000 runs affordable
	err := r.Run(ctx)
	if err != nil && ctx.Err() == nil {
		_, cleanupErr := r.CleanUp(ctx)
		f.Log(fmt.Sprintf("stopped: %v; cleanup: %v", err, cleanupErr))
	}
	return err
}

func (f *faults) run() {
	for n := 0; n < 4 && f.process() != nil; n++ {
		f.do("the operator corrects the context", func() { f.otherAPI = f.otherAPI && n%2 == 0 })
	}
	f.do("the operator repairs everything", func() {
		f.calm, f.failures, f.otherAPI, f.mostMachines = true, nil, false, 0
		for _, g := range f.groups {
			g.noCapacity = false
			for _, m := range g.machines {
				if m.problem = ""; m.joins.IsZero() {
					m.joins = time.Now()
				}
			}
		}
	})
	if err := f.process(); err != nil {
		f.t.Errorf("without faults the roll stops: %v", err)
	}
	if f.early != nil && !f.early.strictSince.IsZero() {
		f.t.Error("the health check is left strict")
	}
	for _, g := range f.groups {
		if g.controlPlane == f.options.ControlPlane && g.count(func(m *machine) bool { return m.Outdated || m.Detached }) > 0 {
			f.t.Errorf("%s has outdated instances left", g.name)
		}
		if g.controlPlane && (g.enlarged || g.extra > 0 || len(g.machines) != g.desired || g.machines[0].outOfLB && f.launchesSuccessorFirst) {
			f.t.Errorf("%s is left with another size, or without a target", g.name)
		}
	}
}
