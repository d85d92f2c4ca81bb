package kopsexec_test

import (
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

// waitTrace remembers the last wait that has ended, and those that have not.
type waitTrace struct {
	*trace
	guard sync.Mutex
	open  map[string]roll.Wait
	last  roll.Wait
	ended time.Time
}

func (*waitTrace) Estimated(plan.Planned, runstate.TimeLeft) {}

func (p *waitTrace) Awaiting(w roll.Wait) {
	p.guard.Lock()
	defer p.guard.Unlock()
	if w.What != "" {
		p.open[w.Subject] = w
	} else if was, ok := p.open[w.Subject]; ok {
		p.last, p.ended = was, time.Now()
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
				if late := p.ended.Sub(p.last.Until); late < 0 || late > s.poll || !strings.Contains(p.last.What, tt.what) || p.last.Budget != tt.budget || len(p.open) > 0 {
					t.Errorf("the last wait was %+v, and ended at %s; still open: %v", p.last, p.ended, p.open)
				}
			})
		})
	}
}
