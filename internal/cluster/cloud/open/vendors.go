package open

import (
	"cmp"
	"context"
	"os"

	"github.com/scaleway/scaleway-sdk-go/scw"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/cloud/azure"
	"github.com/muster-dev/muster/internal/cluster/cloud/digitalocean"
	"github.com/muster-dev/muster/internal/cluster/cloud/gce"
	"github.com/muster-dev/muster/internal/cluster/cloud/hetzner"
	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/scaleway"
	"github.com/muster-dev/muster/internal/cluster/cloud/static"
)

var vendors = map[cluster.Cloud]vendor{
	cluster.AWS:          {openAWSProvider, nodeOnAWS()},
	cluster.Azure:        vendorOf(azure.FromEnv, azure.Self, azure.New, azure.OnNode, configureAzure),
	cluster.DigitalOcean: vendorOf(digitalocean.FromEnv, digitalocean.Self, digitalocean.New, nil, nil),
	cluster.GCE:          vendorOf(gce.FromEnv, gce.Self, gce.New, nil, configureGCE),
	cluster.Hetzner:      vendorOf(hetzner.FromEnv, hetzner.Self, hetzner.New, nil, nil),
	cluster.Metal: {provider: func(_ context.Context, spec *cluster.Cluster, c Config) (cloud.Provider, error) {
		return asProvider(static.New(static.FromEnv(spec.Name, c.Getenv)))
	}},
	cluster.OpenStack: vendorOf(openstack.FromEnv, openstack.Self, openstack.New, nil, configureOpenStack),
	cluster.Scaleway:  vendorOf(scaleway.FromEnv, scaleway.Self, scaleway.New, nil, configureScaleway),
}

func configureAzure(c *azure.Config, spec *cluster.Cluster) {
	c.Subscription = cmp.Or(spec.Place.Subscription, c.Subscription)
	c.ResourceGroup = cmp.Or(spec.Place.ResourceGroup, c.ResourceGroup)
}

func configureGCE(c *gce.Config, spec *cluster.Cluster) {
	c.Project = cmp.Or(spec.Place.Project, c.Project)
}

func configureOpenStack(c *openstack.Config, spec *cluster.Cluster) {
	c.Balancer = spec.API.PublicName // v1.36.2:pkg/model/openstackmodel/context.go:74
	if spec.Place.Unverified {
		c.HTTP.Base = rest.Unverified()
	}
}

func configureScaleway(c *scaleway.Config, spec *cluster.Cluster) {
	for _, s := range spec.Subnets {
		if region, err := scw.Zone(s.Zone).Region(); err == nil {
			c.Region = string(region)
		}
	}
}

// vendorOf combines the functions of a cloud's package. onNode opens the provider on a node, if that differs; place
// copies settings from the spec into the configuration. Both may be nil.
func vendorOf[C any, P cloud.GossipProvider](
	fromEnv func(cluster string, getenv func(string) string) C, self func(context.Context, C) (cloud.Self, error), open func(C) (P, error),
	onNode func(context.Context, C) (P, error), place func(*C, *cluster.Cluster),
) vendor {
	if onNode == nil {
		onNode = func(_ context.Context, c C) (P, error) { return open(c) }
	}
	return vendor{
		provider: func(_ context.Context, spec *cluster.Cluster, c Config) (cloud.Provider, error) {
			config := fromEnv(spec.Name, c.Getenv)
			if place != nil {
				place(&config, spec)
			}
			return asProvider(open(config))
		},
		node: &Node{
			self: func(ctx context.Context) (cloud.Self, error) { return self(ctx, fromEnv("", os.Getenv)) },
			open: func(ctx context.Context, cluster string) (cloud.GossipProvider, error) {
				return onNode(ctx, fromEnv(cluster, os.Getenv))
			},
		},
	}
}

func openAWSProvider(ctx context.Context, spec *cluster.Cluster, c Config) (cloud.Provider, error) {
	return asProvider(aws.New(ctx, aws.Config{Cluster: spec.Name, Region: spec.AWSRegion(), Timeout: c.Timeout}))
}

// nodeOnAWS returns the AWS client with which a node finds itself and its peers, using the instance's role and region.
func nodeOnAWS() *Node {
	open := func(ctx context.Context, cluster string) (*aws.Provider, error) {
		return aws.New(ctx, aws.Config{Cluster: cluster, OnInstance: true})
	}
	return &Node{
		self: func(ctx context.Context) (cloud.Self, error) {
			p, err := open(ctx, "")
			if err != nil {
				return cloud.Self{}, err
			}
			return p.Self(ctx)
		},
		open: func(ctx context.Context, cluster string) (cloud.GossipProvider, error) { return open(ctx, cluster) },
	}
}

// asProvider converts a provider to the interface; a nil pointer becomes a nil interface.
func asProvider[P cloud.Provider](p P, err error) (cloud.Provider, error) {
	if err != nil {
		return nil, err
	}
	return p, nil
}
