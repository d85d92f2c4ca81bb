// Package controllerprobe finds out whether kops-controller works on control-plane nodes that fail the load balancer's health check.
package controllerprobe

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// Prober probes kops-controller on each control-plane node. The load balancer's health check cannot be used: it
// requests /healthz, which kops-controller serves only from 1.36 on, and older nodes keep their kops-controller until
// they are replaced. They still serve new workers: /bootstrap is the same in 1.35 and 1.36, and the load balancer sends
// to all targets while none is healthy.
type Prober interface {
	// Answering returns the nodes whose kops-controller responds with a certificate for its name from the cluster's CA.
	Answering(ctx context.Context, nodes []netip.Addr) ([]netip.Addr, error)
}

// Cache keeps the results of a [Prober] briefly: the cluster is observed every few seconds, and each probe takes several round
// trips.
type Cache struct {
	// Prober may be nil. No target is marked then.
	Prober Prober

	mu        sync.Mutex // guards the fields below; held during probes
	probed    []netip.Addr
	answering []netip.Addr
	at        time.Time
}

const cacheTTL = 15 * time.Second

// MarkAnswering marks the targets of port 3988 that respond, although their health check is inconclusive. It returns an error
// only if a probe was needed and could not be made.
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
	answering, err := c.get(ctx, asked)
	unheard(func(t *cloud.Target, at netip.Addr) { t.Answers = slices.Contains(answering, at) })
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

// get returns the nodes whose kops-controller responds. It reuses a recent result only if all of them responded.
func (c *Cache) get(ctx context.Context, nodes []netip.Addr) ([]netip.Addr, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) < cacheTTL && slices.Equal(c.probed, nodes) && len(c.answering) == len(nodes) {
		return c.answering, nil
	}
	answering, err := c.Prober.Answering(ctx, nodes)
	if err != nil {
		answering = nil // unknown counts as not answering
	}
	c.probed, c.answering, c.at = nodes, answering, time.Now()
	return answering, err
}
