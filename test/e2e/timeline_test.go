//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

// What the node probes call.
const (
	apiTarget = "api"
	webTarget = "web"
)

// probeAddress is where the node probes report, as testdata/workload.yaml has it.
var probeAddress = netip.AddrPortFrom(vpc.Services, 9000)

// A sample is the outcome of one request of a node probe.
type sample struct {
	began, ended time.Time
	failure      string // empty if it succeeded
}

type nodeHistory struct {
	samples  map[string][]sample // by target, in the order in which they ended
	isReady  bool
	notReady []period // after it was first Ready; one that lasts has no end
}

// timeline is what the test has observed of each instance, by its own means and not by Muster's.
type timeline struct {
	mu    sync.Mutex
	nodes map[*vpc.Instance]*nodeHistory
}

// with calls use under the lock.
func (t *timeline) with(i *vpc.Instance, use func(*nodeHistory)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes == nil {
		t.nodes = map[*vpc.Instance]*nodeHistory{}
	}
	if t.nodes[i] == nil {
		t.nodes[i] = &nodeHistory{samples: map[string][]sample{}}
	}
	use(t.nodes[i])
}

func (t *timeline) recordReadiness(i *vpc.Instance, ready bool) (changed bool) {
	t.with(i, func(h *nodeHistory) {
		changed, h.isReady = h.isReady != ready, ready
		switch {
		case changed && !ready:
			h.notReady = append(h.notReady, period{from: time.Now()})
		case changed && len(h.notReady) > 0:
			h.notReady[len(h.notReady)-1].to = time.Now()
		}
	})
	return changed
}

func (t *timeline) ready(i *vpc.Instance) (ready bool) {
	t.with(i, func(h *nodeHistory) { ready = h.isReady })
	return ready
}

// works returns an error unless the node's latest requests to the API and the workload began after a time, and succeeded.
func (t *timeline) works(i *vpc.Instance, since time.Time) (err error) {
	t.with(i, func(h *nodeHistory) {
		for _, target := range []string{webTarget, apiTarget} {
			switch all := h.samples[target]; {
			case len(all) == 0 || all[len(all)-1].began.Before(since):
				err = fmt.Errorf("%s of %s has completed no %s request", i.ID, i.Group, target)
			case all[len(all)-1].failure != "":
				err = fmt.Errorf("%s of %s: %s", i.ID, i.Group, all[len(all)-1].failure)
			}
		}
	})
	return err
}

// receiveProbes records what the node probes report.
func (c *cluster) receiveProbes(ctx context.Context) error {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(probeAddress))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for packet := make([]byte, 4096); ; {
		n, from, err := conn.ReadFromUDPAddrPort(packet)
		if err != nil {
			return err
		}
		var target, failure string
		var began, ended int64
		if _, err := fmt.Sscanf(string(packet[:n]), "%s %d %d %q", &target, &began, &ended, &failure); err != nil {
			return err
		}
		s := sample{began: time.UnixMilli(began), ended: time.UnixMilli(ended), failure: failure}
		c.timeline.with(c.network.InstanceAt(from.Addr()), func(h *nodeHistory) { h.samples[target] = append(h.samples[target], s) })
	}
}

// An outage is a time in which no request of a node succeeded.
type outage struct {
	began   time.Time
	length  time.Duration
	failure string // of a request in it
}

// availability sums up a node's requests to one target.
type availability struct {
	requests int
	failed   []sample
	longest  outage
	long     []outage // those of more than [maxAPIOutage]
}

// summarize judges the samples between two times. A node counts from its first success on: until then it is starting.
func summarize(samples []sample, from, to time.Time) (a availability) {
	var lastSuccess time.Time
	failure := ""
	endOutage := func(at time.Time) {
		began := lastSuccess
		if began.Before(from) {
			began = from
		}
		if lastSuccess.IsZero() {
			return
		}
		o := outage{began: began, length: at.Sub(began), failure: failure}
		if o.length > a.longest.length {
			a.longest = o
		}
		if o.length > maxAPIOutage {
			a.long = append(a.long, o)
		}
	}
	var firstSuccess time.Time
	for _, s := range samples {
		if s.ended.After(to) {
			break
		}
		if s.failure == "" {
			endOutage(s.ended)
			if lastSuccess, failure = s.ended, ""; firstSuccess.IsZero() {
				firstSuccess = s.began
			}
		}
		if firstSuccess.IsZero() || s.began.Before(firstSuccess) || s.began.Before(from) {
			continue
		}
		if a.requests++; s.failure != "" {
			a.failed, failure = append(a.failed, s), s.failure
		}
	}
	endOutage(to)
	return a
}
