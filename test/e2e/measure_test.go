//go:build linux

package e2e

import (
	"cmp"
	"time"
)

// maxAPIOutage is how long a node may be without the API while the cluster has other control-plane nodes.
const maxAPIOutage = 2 * time.Second

// A measurement is what the nodes experienced during an operation.
type measurement struct {
	took           time.Duration
	replaced       int // instances that were terminated
	requests       int // to the workload
	failedRequests int
	notReady       int // times that a Node which was not being terminated stopped being Ready
	// The longest time that a node was without the API.
	workerOutage, controlPlaneOutage time.Duration
}

// measure runs an operation, logs what went wrong on any node meanwhile, and adds the figures to the result line.
func (c *cluster) measure(name string, operation func()) (m measurement) {
	from := time.Now()
	operation()
	to := time.Now()
	m.took = to.Sub(from)
	for _, i := range c.cloud.Instances() {
		end := cmp.Or(i.Terminated(), to)
		if end.Before(from) {
			continue
		}
		if !i.Running() {
			m.replaced++
		}
		c.timeline.with(i, func(h *nodeHistory) {
			node := i.ID + " of " + i.Tags[groupTag]
			api, web := summarize(h.samples[apiTarget], from, end), summarize(h.samples[webTarget], from, end)
			if o := api.longest; o.length > maxAPIOutage {
				c.logf("%s was without the API for %.1f s from %s: %s", node, o.length.Seconds(), c.clock(o.began), cmp.Or(o.failure, "no answer"))
			}
			if _, isWorker := i.Tags[worker]; isWorker {
				m.workerOutage = max(m.workerOutage, api.longest.length)
			} else {
				m.controlPlaneOutage = max(m.controlPlaneOutage, api.longest.length)
			}
			m.requests, m.failedRequests = m.requests+web.requests, m.failedRequests+len(web.failed)
			if len(web.failed) > 0 {
				c.logf("%s: %d requests to the workload failed, the first at %s: %s", node, len(web.failed), c.clock(web.failed[0].began), web.failed[0].failure)
			}
			for _, at := range h.lostReady {
				if at.After(from) && at.Before(end) {
					m.notReady++
					c.logf("%s was NotReady at %s", node, c.clock(at))
				}
			}
		})
	}
	c.figure(name+".seconds", "%.0f", m.took.Seconds())
	c.figure(name+".replaced", "%d", m.replaced)
	c.figure(name+".failed-requests", "%d/%d", m.failedRequests, m.requests)
	c.figure(name+".not-ready", "%d", m.notReady)
	c.figure(name+".worker-outage", "%.1fs", m.workerOutage.Seconds())
	c.figure(name+".control-plane-outage", "%.1fs", m.controlPlaneOutage.Seconds())
	return m
}

// wantUndisturbed checks that an operation replaced a number of instances, and that nobody could notice. The only
// control-plane node cannot be replaced unnoticed; the workload has to be served even then.
func (c *cluster) wantUndisturbed(m measurement, controlPlaneNodes, workers int) {
	c.Helper()
	if want := controlPlaneNodes + workers; m.replaced != want {
		c.Errorf("%d instances were replaced, want %d", m.replaced, want)
	}
	if m.failedRequests > 0 || m.requests == 0 {
		c.Errorf("%d of %d requests to the workload failed", m.failedRequests, m.requests)
	}
	if c.controlPlaneNodes == 1 && controlPlaneNodes == 1 {
		return
	}
	if m.notReady > 0 {
		c.Errorf("Nodes that were not being replaced became NotReady %d times", m.notReady)
	}
	if longest := max(m.workerOutage, m.controlPlaneOutage); longest > maxAPIOutage {
		c.Errorf("a node was without the API for %.1f s, want at most %v", longest.Seconds(), maxAPIOutage)
	}
}
