//go:build linux

package e2e

import (
	"cmp"
	"time"

	"github.com/muster-dev/muster/test/e2e/machine"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

const (
	// maxAPIOutage is how long a node may be without the API while the cluster has other control-plane nodes.
	maxAPIOutage = 2 * time.Second
	// etcdElection is added to that while a control-plane instance shuts down, since its member may have been the leader. A follower
	// waits for up to twice etcd's election timeout of 1 s (go.etcd.io/raft/v3, resetRandomizedElectionTimeout).
	etcdElection = 2 * time.Second
)

// A measurement is what the nodes experienced during an operation.
type measurement struct {
	took           time.Duration
	replaced       int // instances that were terminated
	requests       int // to the workload
	failedRequests int
	notReady       int // times that a Node which was not being terminated stopped being Ready
	// Those of the failed requests, and of those times, that the plan has announced.
	announcedFailures, announcedNotReady int
	// The longest time that a node was without the API.
	workerOutage, controlPlaneOutage time.Duration
	longOutages                      int // that exceed [cluster.allowedOutage]
	// failingFor is the longest of [cluster.failingFor], where the plan has announced failures.
	failingFor time.Duration
	// hadDeadAddress means that the API's name has led to an address without a healthy target, although another address had one.
	hadDeadAddress bool
}

// measure runs an operation, logs what went wrong on any node meanwhile, and adds the figures to the result line.
func (c *cluster) measure(name string, operation func()) (m measurement) {
	from := time.Now()
	operation()
	to := time.Now()
	if m.took = to.Sub(from); c.controlPlaneNodes == 1 {
		c.readAnnouncement()
	}
	m.hadDeadAddress = c.aws != nil && c.aws.LastDeadAddress().After(from)
	someRequestsFail := c.announced > 0 && c.controlPlaneNodes > 1
	unreadiness := c.announcedUnreadiness(period{from, to})
	for _, i := range c.network.Instances() {
		end := cmp.Or(i.Terminated(), to)
		if end.Before(from) {
			continue
		}
		if !i.Running() {
			m.replaced++
		}
		c.timeline.with(i, func(h *nodeHistory) {
			node := i.ID + " of " + i.Group
			api, web := summarize(h.samples[apiTarget], from, end), summarize(h.samples[webTarget], from, end)
			for _, o := range api.long {
				m.longOutages += count(o.length > c.allowedOutage(o))
				c.logf("%s was without the API for %.1f s from %s: %s", node, o.length.Seconds(), c.clock(o.began), cmp.Or(o.failure, "no answer"))
			}
			if someRequestsFail {
				m.failingFor = max(m.failingFor, c.failingFor(node, api.failed))
			}
			if i.Role == worker {
				m.workerOutage = max(m.workerOutage, api.longest.length)
			} else {
				m.controlPlaneOutage = max(m.controlPlaneOutage, api.longest.length)
			}
			m.requests, m.failedRequests = m.requests+web.requests, m.failedRequests+len(web.failed)
			if len(web.failed) > 0 {
				c.logf("%s: %d requests to the workload failed, the first at %s: %s", node, len(web.failed), c.clock(web.failed[0].began), web.failed[0].failure)
			}
			for _, s := range web.failed {
				m.announcedFailures += count(unreadiness.includes(period{s.began, s.began}))
			}
			for _, p := range h.notReady {
				if p.from.After(from) && p.from.Before(end) {
					m.notReady++
					m.announcedNotReady += count(i.Role == worker && unreadiness.includes(p))
					c.logf("%s was NotReady at %s", node, c.clock(p.from))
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
	c.figure(name+".write-outage", "%.1fs", c.ledger.longestGap(from, to).Seconds())
	if c.announcedRecovery > 0 {
		c.figure(name+".announced-failed-requests", "%d", m.announcedFailures)
		c.figure(name+".announced-not-ready", "%d", m.announcedNotReady)
	}
	if someRequestsFail {
		c.figure(name+".api-failing-for", "%.0fs", m.failingFor.Seconds())
	}
	c.wantNoLostWrites(name + ".lost-writes")
	return m
}

// failingFor returns the longest time from the latest termination of a control-plane instance to the start of a failed request.
func (c *cluster) failingFor(node string, failed []sample) (longest time.Duration) {
	var last sample
	for _, s := range failed {
		since := s.began.Sub(c.began)
		for _, i := range c.network.Instances() {
			if i.Role == controlPlane && !i.Running() && i.Terminated().Before(s.ended) {
				since = min(since, s.began.Sub(i.Terminated()))
			}
		}
		if since > longest {
			longest, last = since, s
		}
	}
	if longest > 0 {
		c.logf("%s: %d requests to the API failed, one at %s: %s", node, len(failed), c.clock(last.began), last.failure)
	}
	return longest
}

// allowedOutage returns how long an outage may last, by whether the plan has announced it, or it could include an election of etcd's.
func (c *cluster) allowedOutage(o outage) time.Duration {
	for _, i := range c.network.Instances() {
		shutdown := i.Terminated()
		if i.Role != controlPlane || i.Running() || c.wasDiscarded(i) || !o.began.Add(o.length).After(shutdown) {
			continue
		}
		if left := shutdown.Add(c.announced).Sub(o.began); c.announced > 0 && left > 0 {
			return max(left, maxAPIOutage)
		}
		if c.controlPlaneNodes > 1 && o.began.Before(shutdown.Add(machine.ShutdownTimeout)) {
			return maxAPIOutage + etcdElection
		}
	}
	return maxAPIOutage
}

// wasDiscarded reports whether a successor was terminated without having had a volume.
func (c *cluster) wasDiscarded(i *vpc.Instance) bool {
	return c.aws != nil && c.ec2(i).VolumeTimes().Requested.IsZero()
}

// wantUndisturbed checks that an operation replaced a number of instances, and that nobody could notice more than the plan has
// announced.
func (c *cluster) wantUndisturbed(m measurement, controlPlaneNodes, workers int) {
	c.Helper()
	if want := controlPlaneNodes + workers; m.replaced != want {
		c.Errorf("%d instances were replaced, want %d", m.replaced, want)
	}
	if m.failedRequests > m.announcedFailures || m.requests == 0 {
		c.Errorf("%d of %d requests to the workload failed; the plan has announced %d of them", m.failedRequests, m.requests, m.announcedFailures)
	}
	if m.failingFor > c.announced {
		c.Errorf("requests to the API failed until %.0f s after a control-plane instance was deleted; the plan has announced %v", m.failingFor.Seconds(), c.announced)
	}
	if m.hadDeadAddress {
		c.Errorf("at %s the API's name led to an address without a healthy target", c.clock(c.aws.LastDeadAddress()))
	}
	if m.notReady > m.announcedNotReady {
		c.Errorf("Nodes that were not being replaced became NotReady %d times; the plan has announced %d of them", m.notReady, m.announcedNotReady)
	}
	if m.longOutages > 0 {
		c.Errorf("%d times a node was without the API for more than %v beyond an etcd election or the announced time; the longest outage was %.1f s",
			m.longOutages, maxAPIOutage, max(m.workerOutage, m.controlPlaneOutage).Seconds())
	}
}
