// Package static observes a cluster without a provider, such as on bare metal, from a file that lists its machines:
//
//	cluster: atlas.k8s.local
//	groups:
//	- name: control-plane
//	  role: ControlPlane
//	  machines:
//	  - {name: cp-1, address: 10.0.0.11, zone: rack-1}
//	- name: nodes
//	  role: Node
//	  machines:
//	  - {name: n-1, address: 10.0.1.21}
//	loadBalancer:
//	  name: api
//	  addresses: [10.0.0.9]
//	  ports: [443, 3988]
//
// The file is read for each observation, so changes apply at once. What it cannot contain, such as boot configurations and
// network rules, is a gap. An invalid file is an error that names the line, never an empty result.
package static

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// Config identifies the file.
type Config struct {
	// Path is the file's path. Required.
	Path string
	// Cluster is the name that the file must contain. Empty: any.
	Cluster string
}

// FromEnv returns the configuration of a cluster, with the path in MUSTER_MACHINES.
func FromEnv(name string, getenv func(string) string) Config {
	return Config{Cluster: name, Path: getenv("MUSTER_MACHINES")}
}

// Provider observes one cluster. It is safe for concurrent use.
type Provider struct{ config Config }

var _ cloud.Provider = (*Provider)(nil)

// New returns a provider that takes a cluster's machines from a file instead of a cloud. It does not read the file yet.
func New(c Config) (*Provider, error) {
	if c.Path == "" {
		return nil, fmt.Errorf("static: %w: no machines file; set MUSTER_MACHINES", cloud.ErrUsage)
	}
	return &Provider{config: c}, nil
}

// Seeds implements [cloud.Provider]: the addresses of the control-plane
// machines in the file.
func (p *Provider) Seeds(context.Context) ([]netip.Addr, error) {
	f, err := readMachinesFile(p.config)
	if err != nil {
		return nil, err
	}
	return survey.Seeds(f.Cluster, f.machines())
}

// Observe reads the cluster's machines and load balancers from the machines file; Gaps lists what a file cannot tell.
func (p *Provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	f, err := readMachinesFile(p.config)
	if err != nil {
		return nil, err
	}
	s, _, cancel := survey.Begin(ctx, f.Cluster, cluster.Metal)
	defer cancel()
	o := cloud.Observation{Network: cloud.Network{Partial: true}, LoadBalancers: f.balancers()}
	o.Groups = s.Groups(f.machines(), "a machines file does not include boot configurations")
	for _, lb := range o.LoadBalancers {
		s.Gap(cloud.GapHealth, lb.Name, "a machines file does not include load balancer targets")
	}
	s.Gap(cloud.GapNetwork, "", "a machines file does not include firewall rules")
	s.Gap(cloud.GapPermissions, "", "a machines file does not include permissions")
	return s.Finish(o), nil
}
