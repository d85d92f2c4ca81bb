package probe

import "time"

// DefaultMaxOutage is how long the API may answer no probe before it counts as unavailable. A kubelet renews its lease every 10 s, so
// it has missed two renewals by then, and its Node is marked NotReady after 40 s at the earliest. The time also outlasts the
// reconnection of a laptop, which no probe from that laptop can tell from an outage.
const DefaultMaxOutage = 25 * time.Second

// minFailures is how many probes of one path must fail in a row before a gap is an outage, however long the interval is.
const minFailures = 3

// Outage is a time in which a probe source has reached the API on none of its paths. The zero value is no outage.
type Outage struct {
	Length  time.Duration
	LastErr string
}

// outageStats follows the outages of one probe source.
type outageStats struct {
	// since is when the last good probe began, or when measuring did, and last when the last probe of all did.
	since, last time.Time
	failures    map[Path]int // since then
	// current is the outage that has not ended, and longest includes it.
	current, longest Outage
}

func (o *outageStats) add(path Path, s Sample) {
	if s.Began.Sub(o.last) > maxProbeInterval {
		o.restart(s.Began)
	}
	if s.Began.After(o.last) {
		o.last = s.Began
	}
	switch {
	case s.Began.Before(o.since): // a later probe has been answered already
	case s.OK():
		o.restart(s.Began)
	default:
		if o.failures[path]++; o.failures[path] >= minFailures {
			o.current = Outage{max(o.current.Length, s.Began.Sub(o.since)), s.Err}
		}
		if o.current.Length > o.longest.Length {
			o.longest = o.current
		}
	}
}

func (o *outageStats) restart(at time.Time) {
	o.since, o.current = at, Outage{}
	clear(o.failures)
}

// outagesOf returns the outages of a probe source. The caller holds m.mu.
func (m *Meter) outagesOf(source string) *outageStats {
	if m.outages == nil {
		m.outages = make(map[string]*outageStats)
	}
	if m.outages[source] == nil {
		m.outages[source] = &outageStats{failures: make(map[Path]int)}
	}
	return m.outages[source]
}

// Outages returns a probe source's outage that has not ended, and its longest one since [Meter.EndDowntime].
func (m *Meter) Outages(source string) (current, longest Outage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.outagesOf(source)
	return o.current, o.longest
}
