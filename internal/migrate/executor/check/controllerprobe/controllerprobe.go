// Package controllerprobe finds out whether kops-controller works on control-plane nodes that fail the load balancer's health check.
package controllerprobe

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// Prober probes kops-controller on each control-plane node. The load balancer's health check cannot be used: it
// requests /healthz, which kops-controller serves only from 1.36 on, and older nodes keep their kops-controller until
// they are replaced. They still serve new workers: /bootstrap is the same in 1.35 and 1.36, and the load balancer sends
// to all targets while none is healthy.
type Prober interface {
	// Probe returns an error for each node whose kops-controller does not respond with a certificate for its name from the
	// cluster's CA. It fails if it cannot make the probes.
	Probe(ctx context.Context, nodes []netip.Addr) (failures map[netip.Addr]error, err error)
}

// Cache keeps the results of a [Prober] briefly: the cluster is observed every few seconds, and each probe takes several round
// trips.
type Cache struct {
	// Prober may be nil. No target is marked then.
	Prober Prober

	mu        sync.Mutex   // guards the fields below; held during probes
	answering []netip.Addr // the nodes of the last probe, if all of them responded
	at        time.Time
}

const cacheTTL = 15 * time.Second

// MarkAnswering marks the targets of port 3988 that respond, although their health check is inconclusive, and records
// why the others do not. It returns an error only if a probe was needed and could not be made.
func (c *Cache) MarkAnswering(ctx context.Context, o *cloud.Observation) error {
	if c.Prober == nil || o == nil {
		return nil
	}
	var asked []netip.Addr
	unheard := func(visit func(t *cloud.Target, at netip.Addr)) {
		for _, lb := range o.LoadBalancers {
			l, ok := lb.Listener(kops.ControllerPort)
			if !ok {
				continue
			}
			for n, t := range l.Targets {
				if at := instanceAddress(o, t.ID); at.IsValid() && !t.Answers && o.HealthCheckInconclusive(l, t) {
					visit(&l.Targets[n], at)
				}
			}
		}
	}
	unheard(func(_ *cloud.Target, at netip.Addr) {
		if !slices.Contains(asked, at) {
			asked = append(asked, at)
		}
	})
	if len(asked) == 0 {
		return nil
	}
	failures, err := c.get(ctx, asked)
	unheard(func(t *cloud.Target, at netip.Addr) {
		if why := cmp.Or(err, failures[at]); why != nil {
			t.ProbeError = humanize.Line(why.Error())
		} else {
			t.Answers = true
		}
	})
	return err
}

func instanceAddress(o *cloud.Observation, id string) netip.Addr {
	for _, g := range o.Groups {
		for _, i := range g.Instances {
			if i.ID == id {
				return i.Addr
			}
		}
	}
	return netip.Addr{}
}

// get is [Prober.Probe]. It reuses a recent result only if all nodes responded.
func (c *Cache) get(ctx context.Context, nodes []netip.Addr) (failures map[netip.Addr]error, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) < cacheTTL && slices.Equal(c.answering, nodes) {
		return nil, nil
	}
	c.answering = nil
	if failures, err = c.Prober.Probe(ctx, nodes); err == nil && len(failures) == 0 {
		c.answering, c.at = nodes, time.Now()
	}
	return failures, err
}
