package workloadtest

import (
	"slices"
	"time"
)

// An Outage is a time in which a workload wanted pods, and had none that was ready. To is zero while it lasts.
type Outage struct{ From, To time.Time }

// Outages returns those of a workload since [Start], oldest first.
func (c *Cluster) Outages(key string) []Outage {
	defer c.enter()()

	w := c.mustFind(key)
	all := slices.Clone(w.outages)
	if !w.downSince.IsZero() {
		all = append(all, Outage{From: w.downSince})
	}

	return all
}

// outageClock times the outages of a workload.
type outageClock struct {
	downSince time.Time
	outages   []Outage
}

func (w *workload) timeOutage(now time.Time) {
	isDown := w.record.Ready == 0 && w.Replicas > 0 && w.replacesPods()

	switch {
	case isDown:
		w.downSince = now
	case !w.downSince.IsZero():
		w.record.LongestDown = max(w.record.LongestDown, now.Sub(w.downSince))
		w.outages = append(w.outages, Outage{w.downSince, now})
		w.downSince = time.Time{}
	}
}
