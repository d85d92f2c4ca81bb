package kopsexec_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// waitTrace remembers the waits that have ended last, which is at the same moment, and those that have not ended.
type waitTrace struct {
	*trace
	guard sync.Mutex
	open  map[string]roll.Wait
	last  []roll.Wait
	ended time.Time
}

func (*waitTrace) Estimated(plan.Planned, runstate.TimeLeft) {}

func (p *waitTrace) Awaiting(w roll.Wait) {
	p.guard.Lock()
	defer p.guard.Unlock()
	if w.What != "" {
		p.open[w.Subject] = w
	} else if was, ok := p.open[w.Subject]; ok {
		if time.Now().After(p.ended) {
			p.last, p.ended = nil, time.Now()
		}
		p.last = append(p.last, was)
		delete(p.open, w.Subject)
	}
}

func TestARunStopsWhenItsWaitHasSaid(t *testing.T) {
	for name, tt := range map[string]struct {
		fault               func(*setup)
		what, budget, nodes string
		urgent              bool
	}{
		"a blocked drain": {(*setup).blockEvictions, "to evict", "shop/web", "but left them detached", false},
		"a worker that does not join": {
			func(s *setup) { s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true }) }, "has not registered", "", "to service", true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := slowSetup(t, 2)
				f, p := s.plan(cluster.None), &waitTrace{trace: &trace{t: t}, open: map[string]roll.Wait{}}
				tt.fault(s)
				r, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Executor: s.executor(f, nil), Progress: p})
				if err != nil || r.Stop.Urgent != tt.urgent || !strings.Contains(r.Stop.String(), tt.nodes) {
					t.Errorf("the stop says %q, %v; want %q", r.Stop, err, tt.nodes)
				}

				for _, w := range p.last {
					if late := p.ended.Sub(w.Until); late < 0 || late > s.poll || !strings.Contains(w.What, tt.what) {
						t.Errorf("a last wait was %+v, and ended at %s; want one that says %q and ends when it has said", w, p.ended, tt.what)
					}
				}

				// Both workers are drained at once, but the budget refuses only the pod whose turn it is.
				namesBudget := func(w roll.Wait) bool { return w.Budget == tt.budget }
				if !slices.ContainsFunc(p.last, namesBudget) || len(p.open) > 0 {
					t.Errorf("the last waits were %+v, and %v are still open; want one with the budget %q, and none open", p.last, p.open, tt.budget)
				}
			})
		})
	}
}
