package workload

import "github.com/muster-dev/muster/internal/migrate/observe/health"

// A tally counts the pods of a workload, once for each decision.
type tally struct {
	// up counts by [entry.countsAsUp], and ready is what the workload's clients have now.
	up, ready int
	// working counts the pods that are up or have lapsed, without the released ones.
	working  int
	starting int
	// live is by owner, without the released pods.
	live map[health.Ref]int
}

func (d *decider) tally(e *entry) *tally {
	if t := d.tallies[e]; t != nil {
		return t
	}

	t := &tally{live: map[health.Ref]int{}}
	lapsed := 0
	for _, p := range d.byWorkload[e.Workload] {
		isStranded := e.isRebound(p) && !d.nodes[p.node].healthy
		if p.ready && (p.up || p.restarts == 0) && !isStranded {
			t.ready++
		}
		if !p.live || p.isReleased() {
			continue
		}

		t.live[p.owner]++
		switch {
		case e.countsAsUp(p):
			t.up++
		case d.hasLapsed(p), p.ready && p.restarts == 0 && !d.isStarting(p): // or has only just recovered
			lapsed++
		case d.isStarting(p):
			t.starting++
		}
	}

	// A leader that has become a standby has lapsed too, but another pod is up in its place.
	t.working = t.up + lapsed
	if e.Ready > 0 {
		t.working = max(t.up, min(t.working, e.Ready))
	}

	d.tallies[e] = t
	return t
}
