//go:build linux

package aws

import "time"

// Delays are the times of AWS that decide for how long the only control-plane node is down. The zero value has none.
type Delays struct {
	// Registration passes before an NLB checks a new target, or sends to it.
	Registration time.Duration
	// Release passes between the termination of an instance and the detachment of its volumes.
	Release time.Duration
}

// ReportedDelays are those that others have reported, since AWS documents none.
var ReportedDelays = Delays{
	// The middle of 90 to 300 s. In https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/1834 a maintainer gives
	// 90 to 180 s, and AWS Support 180 to 300 s.
	Registration: 195 * time.Second,
	// That of an m5a.large (https://github.com/aws/karpenter-provider-aws/blob/main/designs/statefulset-disruption.md).
	Release: time.Minute,
}

// SetDelays sets the delays of later registrations and terminations.
func (c *Cloud) SetDelays(d Delays) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delays = d
}

func (c *Cloud) currentDelays() Delays {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.delays
}
