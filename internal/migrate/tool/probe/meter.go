package probe

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Meter aggregates the samples of all probe sources. The zero value is ready to use; it is safe for concurrent use. It
// has no clock: time comes from the samples.
//
// A gap is defined as in package probe: from the start of the last good probe before it to the start of the first good
// one after. It counts in every period in which it ended or grew.
type Meter struct {
	mu      sync.Mutex // guards what follows
	stats   map[route]*routeStats
	outages map[string]*outageStats // by probe source
}

// maxProbeInterval is the longest pause between two probes of a working prober. A longer one means that nothing was
// measured (a laptop slept, a worker was replaced). That is not a gap: the path's state was unknown.
const maxProbeInterval = 30 * time.Second

// route is a path to the API from one probe source.
type route struct {
	source string
	path   Path
}

type routeStats struct {
	taken, recent Availability // before the last Take, without Timeline; since then
	last          time.Time    // when the last probe began
	lastGood      time.Time
	failing       bool
	streak        int       // successful probes in a row, since the last ResetStreaks
	downtimeEnd   time.Time // when the last probe of announced downtime began
}

// Add records a sample from a probe source.
func (m *Meter) Add(source string, path Path, s Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.outagesOf(source).add(path, s)
	r := route{source, path}
	t := m.stats[r]
	if t == nil {
		if m.stats == nil {
			m.stats = make(map[route]*routeStats)
		}
		t = &routeStats{taken: emptyAvailability(r), recent: emptyAvailability(r)}
		m.stats[r] = t
	}
	if s.Began.Before(t.downtimeEnd) {
		t.recent.Count(s, 0) // it was read late, from a second worker
		return
	}
	if s.Began.Sub(t.last) > maxProbeInterval {
		t.lastGood, t.failing = time.Time{}, false
	}
	t.last = s.Began
	gap := time.Duration(0)
	if (t.failing || !s.OK()) && !t.lastGood.IsZero() {
		gap = s.Began.Sub(t.lastGood)
	}
	t.failing = !s.OK()
	if s.OK() {
		t.lastGood = s.Began
		t.streak++
	} else {
		t.streak = 0
	}
	t.recent.Count(s, gap)
}

// Streak returns the number of successful probes in a row on a probe source's best path.
func (m *Meter) Streak(source string) (n int) {
	m.forEachPath(source, func(t *routeStats) { n = max(n, t.streak) })
	return n
}

// ResetStreaks makes [Meter.Streak] count from zero.
func (m *Meter) ResetStreaks(source string) {
	m.forEachPath(source, func(t *routeStats) { t.streak = 0 })
}

// EndDowntime marks the end of announced downtime for a probe source, so that no later gap reaches back into it. That
// matters for a path that is still failing, and for samples that have not been read yet.
func (m *Meter) EndDowntime(source string) {
	m.forEachPath(source, func(t *routeStats) {
		t.downtimeEnd = t.last
		if t.failing {
			t.lastGood = t.last
		}
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.outagesOf(source)
	o.restart(o.last)
	o.longest = Outage{}
}

// forEachPath calls f, under the lock, for each path of a probe source.
func (m *Meter) forEachPath(source string, f func(*routeStats)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for r, t := range m.stats {
		if r.source == source {
			f(t)
		}
	}
}

func emptyAvailability(r route) Availability {
	return Availability{Path: r.path, ProbeSource: r.source}
}

// Take returns the API availability per probe source and path since the last Take, with its timeline, for the journal,
// and starts a new period. Paths without a probe since then are omitted.
func (m *Meter) Take() []Availability {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Availability
	for r, t := range m.stats {
		if t.recent.Sent > 0 {
			all = append(all, t.recent)
			t.taken = t.total()
			t.recent = emptyAvailability(r)
		}
	}
	return sortByPathAndProbeSource(all)
}

// SinceTake returns each path's API availability since the last [Meter.Take], without a timeline or a reset.
func (m *Meter) SinceTake() []Availability {
	return m.collect(func(t *routeStats) Availability {
		recent := t.recent
		recent.Timeline = nil
		return recent
	})
}

// Total returns the API availability per probe source and path since the beginning, without a timeline.
func (m *Meter) Total() []Availability {
	return m.collect((*routeStats).total)
}

// collect returns the figures that of computes for every path, omitting those without probes.
func (m *Meter) collect(of func(*routeStats) Availability) (all []Availability) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.stats {
		if a := of(t); a.Sent > 0 {
			all = append(all, a)
		}
	}
	return sortByPathAndProbeSource(all)
}

// total returns one path's API availability since the beginning, without a timeline.
func (t *routeStats) total() Availability {
	sum := t.taken
	recent := t.recent
	recent.Timeline = nil
	sum.Add(recent)
	return sum
}

// Failing returns the total figures of the paths whose last probe failed.
func (m *Meter) Failing() []Availability {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Availability
	for _, t := range m.stats {
		if t.failing {
			all = append(all, t.total())
		}
	}
	return sortByPathAndProbeSource(all)
}

func sortByPathAndProbeSource(all []Availability) []Availability {
	slices.SortFunc(all, func(a, b Availability) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.ProbeSource, b.ProbeSource))
	})
	return all
}
