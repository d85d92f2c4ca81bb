// Package scaleway observes a cluster on Scaleway.
//
// kOps creates individual servers with tags for the cluster, the group, and whether they need an update; a tag for the role is
// on the control plane alone. Servers are listed zone by zone; their addresses come from the region's IPAM. The API returns user-data, server by server, with
// secrets, of which only the names are kept.
//
// It is read-only.
package scaleway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/scaleway/scaleway-sdk-go/api/instance/v1"
	"github.com/scaleway/scaleway-sdk-go/api/ipam/v1"
	"github.com/scaleway/scaleway-sdk-go/api/lb/v1"
	"github.com/scaleway/scaleway-sdk-go/api/marketplace/v2"
	"github.com/scaleway/scaleway-sdk-go/scw"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// kOps's tags. Scaleway's controller would prefix tags without noprefix.
const (
	tagCluster     = "noprefix=kops.k8s.io/cluster"
	tagGroup       = "noprefix=kops.k8s.io/instance-group"
	tagRole        = "noprefix=kops.k8s.io/role" // of the control plane
	tagNeedsUpdate = "noprefix=kops.k8s.io/needs-update"
)

const (
	// userDataKey is the key of the boot script in user-data.
	userDataKey = "cloud-init"
	// noUserDataReason is the reason of the gap for a missing boot configuration.
	noUserDataReason = "the server has no user-data " + userDataKey + ", or it could not be read"
)

// Config identifies the cluster and how to reach the API.
type Config struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// AccessKey and SecretKey are an API key that may read instances, addresses
	// and load balancers. Required, except for metadata.
	AccessKey, SecretKey string
	// Profile names a profile of Scaleway's configuration file, for what is empty here. Empty: none.
	Profile string
	// Project is the ID of the cluster's project. Empty: all that the key may read.
	Project string
	// Region is the cluster's region. Empty: all regions.
	Region string
	// Endpoint is the API's base URL. Empty: Scaleway's.
	Endpoint string
	// Metadata is the base URL of the metadata service. Empty: Scaleway's.
	Metadata string
	// HTTP configures the transport; its Routes are ignored.
	HTTP rest.Transport
}

// FromEnv returns the configuration of a cluster from kOps's environment variables.
func FromEnv(name string, getenv func(string) string) Config {
	c := Config{
		Cluster:   name,
		AccessKey: getenv("SCW_ACCESS_KEY"),
		SecretKey: getenv("SCW_SECRET_KEY"),
		Project:   getenv("SCW_DEFAULT_PROJECT_ID"),
		Region:    getenv("SCW_DEFAULT_REGION"),
		Endpoint:  getenv("SCW_API_URL"),
		Profile:   getenv("SCW_PROFILE"),
	}
	if region, err := scw.Zone(getenv("SCW_DEFAULT_ZONE")).Region(); err == nil && c.Region == "" {
		c.Region = string(region)
	}
	return c
}

// withProfile returns the configuration completed from its profile, as kOps does (upup/pkg/fi/cloudup/scaleway/utils.go).
func (c Config) withProfile() (Config, error) {
	if c.Profile == "" {
		return c, nil
	}
	file, err := scw.LoadConfig()
	if err != nil {
		return c, fmt.Errorf("scaleway: %w: SCW_PROFILE is %q, and there is no configuration file that can be read", cloud.ErrUsage, c.Profile)
	}
	p := file.Profiles[c.Profile]
	if p == nil {
		return c, fmt.Errorf("scaleway: %w: the configuration file has no profile %q, which SCW_PROFILE names", cloud.ErrUsage, c.Profile)
	}
	for field, value := range map[*string]*string{&c.AccessKey: p.AccessKey, &c.SecretKey: p.SecretKey, &c.Project: p.DefaultProjectID, &c.Endpoint: p.APIURL} {
		if *field == "" && value != nil {
			*field = *value
		}
	}
	return c, nil
}

// Provider observes one cluster. It is safe for concurrent use.
type Provider struct {
	config    Config
	zones     []scw.Zone // with instances
	instances *instance.API
	addresses *ipam.API
	balancers *lb.ZonedAPI
	images    *marketplace.API
}

var _ cloud.Provider = (*Provider)(nil)

var routes = []rest.Route{
	{Method: "GET", Path: "/products/servers", Action: "instance.ListServersTypes", Permission: "InstancesReadOnly"},
	{Method: "GET", Path: "/local-images", Action: "marketplace.ListLocalImages"},
	{Method: "GET", Path: "/zones/*/servers", Action: "instance.ListServers", Permission: "InstancesReadOnly"},
	{Method: "GET", Path: "/zones/*/volumes", Action: "instance.ListVolumes", Permission: "InstancesReadOnly"},
	{Method: "GET", Path: "/servers/*/user_data/*", Action: "instance.GetServerUserData", Permission: "InstancesReadOnly"},
	{Method: "GET", Path: "/security_groups/*", Action: "instance.GetSecurityGroup", Permission: "InstancesReadOnly"},
	{Method: "GET", Path: "/security_groups/*/rules", Action: "instance.ListSecurityGroupRules", Permission: "InstancesReadOnly"},
	{Method: "GET", Path: "/regions/*/ips", Action: "ipam.ListIPs", Permission: "IPAMReadOnly"},
	{Method: "GET", Path: "/zones/*/lbs", Action: "lb.ListLBs", Permission: "LoadBalancersReadOnly"},
	{Method: "GET", Path: "/lbs/*/frontends", Action: "lb.ListFrontends", Permission: "LoadBalancersReadOnly"},
	{Method: "GET", Path: "/frontends/*/acls", Action: "lb.ListAcls", Permission: "LoadBalancersReadOnly"},
	{Method: "GET", Path: "/lbs/*/backend-stats", Action: "lb.ListBackendStats", Permission: "LoadBalancersReadOnly"},
}

// New returns a read-only client for a cluster's Scaleway resources. It makes no call.
func New(c Config) (*Provider, error) {
	if c.Cluster == "" {
		return nil, fmt.Errorf("scaleway: %w: no cluster name", cloud.ErrUsage)
	}
	c, err := c.withProfile()
	if err != nil {
		return nil, err
	}
	if c.AccessKey == "" || c.SecretKey == "" {
		return nil, fmt.Errorf("scaleway: %w: no API key; set SCW_ACCESS_KEY and SCW_SECRET_KEY, or SCW_PROFILE", cloud.ErrDenied)
	}
	if c.Region != "" && len(scw.Region(c.Region).GetZones()) == 0 {
		return nil, fmt.Errorf("scaleway: %w: unknown region %q; use one of %v", cloud.ErrUsage, c.Region, scw.AllRegions)
	}
	t := c.HTTP
	t.Routes = routes
	options := []scw.ClientOption{
		scw.WithAuth(c.AccessKey, c.SecretKey),
		scw.WithHTTPClient(withoutAPIMetadata{t.Client()}),
		scw.WithUserAgent("muster"),
		scw.WithDefaultPageSize(100),
	}
	if c.Endpoint != "" {
		options = append(options, scw.WithAPIURL(strings.TrimSuffix(c.Endpoint, "/")))
	}
	client, err := scw.NewClient(options...)
	if err != nil {
		return nil, fmt.Errorf("scaleway: %w: %s", cloud.ErrUsage, rest.Redact(err.Error(), c.SecretKey, c.AccessKey))
	}
	p := &Provider{config: c, instances: instance.NewAPI(client), addresses: ipam.NewAPI(client), balancers: lb.NewZonedAPI(client), images: marketplace.NewAPI(client)}
	p.zones = p.zonesInRegion(p.instances.Zones())
	return p, nil
}

// withoutAPIMetadata fails the request that the SDK makes after each call, for a field that Muster does not read. The SDK ignores that failure.
// The request has no context, and concurrent calls would store its answer without a lock (scw.Client.GetAPIMetadata).
type withoutAPIMetadata struct{ client *http.Client }

func (c withoutAPIMetadata) Do(r *http.Request) (*http.Response, error) {
	if path.Base(r.URL.Path) == "metadata" {
		return nil, errors.ErrUnsupported
	}
	return c.client.Do(r)
}

// zonesInRegion returns the zones of the cluster's region: not every product is in every zone.
func (p *Provider) zonesInRegion(zones []scw.Zone) []scw.Zone {
	return slices.DeleteFunc(zones, func(z scw.Zone) bool {
		region, err := z.Region()
		return p.config.Region != "" && (err != nil || string(region) != p.config.Region)
	})
}

// Seeds returns the private addresses of the live control-plane servers, to join gossip through; an error if none.
func (p *Provider) Seeds(ctx context.Context) ([]netip.Addr, error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	servers, partialErr := p.servers(ctx, tagRole+"="+string(cluster.RoleControlPlane))
	machines, err := p.toMachines(ctx, servers)
	if partialErr = cmp.Or(partialErr, err); partialErr != nil && !slices.ContainsFunc(machines, func(m survey.Machine) bool { return m.Addr.IsValid() }) {
		return nil, partialErr
	}
	return survey.Seeds(p.config.Cluster, machines) // some are better than none
}

// Workers returns the private addresses of the cluster's live servers, except for the control plane and bastions.
func (p *Provider) Workers(ctx context.Context) ([]netip.Addr, error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	servers, listErr := p.servers(ctx)
	machines, err := p.toMachines(ctx, servers)
	return survey.Workers(machines, cmp.Or(listErr, err))
}

// Observe reads the cluster's servers, load balancer and security groups. The result's Gaps lists what failed.
func (p *Provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	s, ctx, cancel := survey.Begin(ctx, p.config.Cluster, cluster.Scaleway)
	defer cancel()
	var (
		machines  []survey.Machine
		balancers []cloud.LoadBalancer
		open      []cloud.Rule
		network   = cloud.Network{Partial: true}
	)
	err := s.Observe(ctx,
		survey.Part{What: cloud.GapInstances, Observe: func(ctx context.Context) error {
			servers, partialErr := p.servers(ctx)
			if partialErr != nil && len(servers) == 0 {
				return partialErr
			}
			var err error
			if machines, err = p.toMachines(ctx, servers); err != nil {
				s.Gap(cloud.GapAddresses, "", err.Error()) // continue with the addresses in the list
			}
			p.readUserData(ctx, s, servers, machines)
			if network, err = p.evaluateNetwork(ctx, servers); err != nil {
				s.Gap(cloud.GapNetwork, "", err.Error())
			}
			return partialErr
		}},
		survey.Part{What: cloud.GapLoadBalancers, Observe: func(ctx context.Context) (err error) {
			balancers, open, err = p.loadBalancers(ctx, s)
			return err
		}},
	)
	if err != nil {
		return nil, err
	}
	network.Rules = append(network.Rules, open...)
	survey.NameTargets(balancers, machines)
	groups := s.Groups(machines, noUserDataReason)
	return s.Finish(cloud.Observation{
		Groups:        groups,
		LoadBalancers: balancers,
		Network:       network,
		Roles:         s.Tokens(groups),
	}), nil
}

// projectFilter returns the project ID to which list calls are limited; nil means all projects.
func (p *Provider) projectFilter() *string {
	if p.config.Project == "" {
		return nil
	}
	return &p.config.Project
}

// servers lists the cluster's servers with further tags in all zones. If a zone cannot be read, it returns both what the others
// have and the error. The SDK's own iteration over zones would drop it.
func (p *Provider) servers(ctx context.Context, extraTags ...string) ([]*instance.Server, error) {
	tags := append([]string{tagCluster + "=" + p.config.Cluster}, extraTags...)
	lists := make([][]*instance.Server, len(p.zones))
	errs := make([]error, len(p.zones))
	// errors are collected, so none is returned
	_ = survey.Each(ctx, p.zones, func(ctx context.Context, i int, zone scw.Zone) error {
		r, err := p.instances.ListServers(&instance.ListServersRequest{Zone: zone, Project: p.projectFilter(), Tags: tags},
			scw.WithContext(ctx), scw.WithAllPages())
		if err = rest.Classify(fmt.Sprintf("list servers of %s in %s", p.config.Cluster, zone), err); err == nil {
			lists[i] = r.Servers
		} else if !errors.Is(err, cloud.ErrNotFound) { // a zone without instances has no such list
			errs[i] = err
		}
		return nil
	})
	all := slices.Concat(lists...)
	return slices.DeleteFunc(all, func(s *instance.Server) bool {
		return slices.ContainsFunc(tags, func(t string) bool { return !slices.Contains(s.Tags, t) })
	}), cmp.Or(errs...)
}

// toMachines converts servers. If their addresses cannot be read, it returns both the machines without and the error.
func (p *Provider) toMachines(ctx context.Context, servers []*instance.Server) ([]survey.Machine, error) {
	addrs, err := p.addrs(ctx, servers)
	machines := make([]survey.Machine, 0, len(servers))
	for _, s := range servers {
		m := survey.Machine{
			ID: s.ID, Name: s.Name, Zone: string(s.Zone), State: string(s.State), Addr: addrs[s.ID],
			Group:    tagValue(s.Tags, tagGroup),
			Role:     roleFromTags(s.Tags),
			Alive:    s.State == instance.ServerStateRunning || s.State == instance.ServerStateStarting,
			Outdated: slices.Contains(s.Tags, tagNeedsUpdate),
		}
		if s.CreationDate != nil {
			m.Launched = *s.CreationDate
		}
		if !m.Addr.IsValid() && s.PrivateIP != nil {
			m.Addr = survey.Addr(*s.PrivateIP) // of servers without routed addresses
		}
		machines = append(machines, m)
	}
	return machines, err
}

// addrs returns the first IPv4 address of each server, like kOps, with one list per zone instead of a call per server.
func (p *Provider) addrs(ctx context.Context, servers []*instance.Server) (map[string]netip.Addr, error) {
	var zones []scw.Zone
	wanted := map[string]bool{}
	for _, s := range servers {
		wanted[s.ID] = true
		if !slices.Contains(zones, s.Zone) {
			zones = append(zones, s.Zone)
		}
	}
	var mu sync.Mutex
	addrs := map[string]netip.Addr{} // under mu
	err := survey.Each(ctx, zones, func(ctx context.Context, _ int, zone scw.Zone) error {
		region, err := zone.Region()
		if err != nil {
			return fmt.Errorf("zone %q: %w: %w", zone, cloud.ErrUsage, err)
		}
		r, err := p.addresses.ListIPs(&ipam.ListIPsRequest{
			Region: region, ProjectID: p.projectFilter(), Zonal: new(string(zone)), IsIPv6: new(false), ResourceType: ipam.ResourceTypeInstanceServer,
		}, scw.WithContext(ctx), scw.WithAllPages())
		if err != nil {
			return rest.Classify(fmt.Sprintf("list addresses in %s", zone), err)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, ip := range r.IPs {
			if ip.Resource == nil || !wanted[ip.Resource.ID] || addrs[ip.Resource.ID].IsValid() {
				continue
			}
			addrs[ip.Resource.ID] = survey.Addr(ip.Address.IP.String())
		}
		return nil
	})
	return addrs, err
}

// readUserData sets the user-data of each machine.
func (p *Provider) readUserData(ctx context.Context, s *survey.Survey, servers []*instance.Server, machines []survey.Machine) {
	// errors are gaps, so none is returned
	_ = survey.Each(ctx, servers, func(ctx context.Context, i int, server *instance.Server) error {
		r, err := p.instances.GetServerUserData(&instance.GetServerUserDataRequest{
			Zone: server.Zone, ServerID: server.ID, Key: userDataKey,
		}, scw.WithContext(ctx))
		if err == nil {
			machines[i].UserData, err = io.ReadAll(r)
		}
		if err = rest.Classify("read user-data", err); err != nil && !errors.Is(err, cloud.ErrNotFound) {
			s.Gap(cloud.GapBoot, server.Name, err.Error())
		}
		return nil
	})
}

// roleFromTags returns the role of a server of the cluster. kOps tags the control plane alone with one
// (pkg/model/scalewaymodel/instances.go:77); the others are workers.
func roleFromTags(tags []string) cluster.Role {
	if text := tagValue(tags, tagRole); text != "" {
		return survey.Role(text)
	}
	return cluster.RoleNode
}

func tagValue(tags []string, key string) string {
	for _, t := range tags {
		if v, ok := strings.CutPrefix(t, key+"="); ok {
			return v
		}
	}
	return ""
}
