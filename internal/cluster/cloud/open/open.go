// Package open returns the provider for a cluster's spec, or for the node that it runs on. Nothing else opens one. It
// reads the environment variables that kOps reads.
package open

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// Config configures how providers are opened.
type Config struct {
	// Getenv reads the environment. Nil means an empty one. AWS's variables are
	// read by its SDK, from the process's own environment.
	Getenv func(string) string
	// Timeout bounds each observation of AWS; the other providers only have the context's deadline. 0: 2 minutes.
	Timeout time.Duration
}

// vendor opens one cloud.
type vendor struct {
	// provider opens the cloud for an operator, on any machine. The spec's project, subscription or region takes
	// precedence over the environment.
	provider func(context.Context, *cluster.Cluster, Config) (cloud.Provider, error)
	// node opens the cloud on a node, with the environment and credentials that kOps gives it; nil if the cloud has no
	// gossip.
	node *Node
}

// Provider returns the provider of a cluster. It makes no call. If the environment or the spec is incomplete, the error is
// of kind [cloud.ErrUsage] or [cloud.ErrDenied].
func Provider(ctx context.Context, spec *cluster.Cluster, c Config) (cloud.Provider, error) {
	if c.Getenv == nil {
		c.Getenv = func(string) string { return "" }
	}
	v, ok := vendors[spec.Cloud]
	if !ok {
		return nil, fmt.Errorf("this muster cannot observe cloud %q: %w", spec.Cloud, cloud.ErrUsage)
	}
	return v.provider(ctx, spec, c)
}

// Node queries the cloud from the kOps node that this process runs on.
type Node struct {
	self func(context.Context) (cloud.Self, error)
	open func(ctx context.Context, cluster string) (cloud.GossipProvider, error)
}

// Self returns this instance's name and cluster.
func (n *Node) Self(ctx context.Context) (cloud.Self, error) { return n.self(ctx) }

// Seeds returns the addresses of a cluster's control plane.
func (n *Node) Seeds(ctx context.Context, cluster string) ([]netip.Addr, error) {
	p, err := n.open(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return p.Seeds(ctx)
}

// Workers returns the addresses of a cluster's other instances.
func (n *Node) Workers(ctx context.Context, cluster string) ([]netip.Addr, error) {
	p, err := n.open(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return p.Workers(ctx)
}

// GossipClouds returns the clouds on which nodes gossip, sorted.
func GossipClouds() []cluster.Cloud {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(vendors)), func(c cluster.Cloud) bool { return vendors[c].node == nil })
}

// OnNode returns a cloud's client for use on a node, or nil if kOps does not support gossip there.
func OnNode(c cluster.Cloud) *Node { return vendors[c].node }
