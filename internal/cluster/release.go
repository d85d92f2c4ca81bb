package cluster

import "github.com/muster-dev/muster/internal/kops"

// rules are the differences between release lines.
type rules struct {
	// behindBalancer: which gossip clusters put kops-controller behind the
	// load balancer of the API.
	behindBalancer func(*Cluster) bool

	// configServerClouds: clouds whose gossip workers get their configuration from
	// kops-controller without any load balancer.
	configServerClouds []Cloud

	// credentialsRemovedClouds: clouds on which gossip workers lose the credentials for seed discovery and the state store even though they
	// may still need them.
	credentialsRemovedClouds []Cloud
}

// rulesOf returns how a kOps release treats gossip workers: which use a load balancer or kops-controller, or lose
// credentials.
func rulesOf(r kops.Release) rules {
	switch {
	case r.Has(kops.WorkersAlwaysGossip):
		return rules{
			behindBalancer:     func(c *Cluster) bool { return c.Cloud == GCE && c.API.LoadBalancer != nil },
			configServerClouds: []Cloud{DigitalOcean, Hetzner, Scaleway},
		}
	case r.Has(kops.Hybrid):
		return rules{
			behindBalancer:           (*Cluster).hasBalancerForNodes,
			credentialsRemovedClouds: []Cloud{Azure, DigitalOcean, GCE, Hetzner, OpenStack, Scaleway},
		}
	default:
		return rules{
			behindBalancer: func(*Cluster) bool { return false },
		}
	}
}

// hasBalancerForNodes reports whether the API's load balancer can carry the
// nodes' traffic: any on most clouds, a network load balancer on AWS.
func (c *Cluster) hasBalancerForNodes() bool {
	lb := c.API.LoadBalancer
	return lb != nil && (c.Cloud != AWS || lb.Class == LoadBalancerNetwork)
}
