// Package openstack observes a cluster on OpenStack.
//
// kOps creates individual servers with metadata for the cluster, the group, the role, the network, and the generations of
// their specs. Nova returns user-data to administrators only, so for others boot configurations and the credentials in them
// are gaps. The load balancer is Octavia's, with a listener for the API and none for the configuration server.
//
// It changes nothing but the weight of pool members, and logs in for each observation.
package openstack

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/pagination"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// kOps's metadata.
const (
	metaCluster           = "KubernetesCluster"
	metaOwner             = "k8s" // the cluster, too; bastions have only this (v1.36.2:pkg/model/openstackmodel/servergroup.go:104)
	metaGroup             = "KopsInstanceGroup"
	metaRole              = "KopsRole"
	metaNetwork           = "KopsNetwork"
	metaGroupGeneration   = "ig_generation"
	metaClusterGeneration = "cluster_generation"
)

const (
	// noUserDataReason is the reason of the gap for a missing boot configuration.
	noUserDataReason = "Nova returns user-data only to administrators"
	// microversion is Nova's first with user-data.
	microversion = "2.3"
)

// Config identifies the cluster and how to reach the API.
type Config struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Balancer is the name of the API's load balancer. Empty: api. and the cluster's name.
	Balancer string
	// Auth is the login. IdentityEndpoint and credentials are required, except for metadata.
	Auth gophercloud.AuthOptions
	// Region is the cluster's region. Empty: the first of the catalogue.
	Region string
	// Metadata is the base URL of the metadata service. Empty: OpenStack's.
	Metadata string
	// CloudInit is the folder of cloud-init on a server. Nil: only the metadata service is asked.
	CloudInit fs.FS
	// HTTP configures the transport; its Routes are ignored.
	HTTP rest.Transport
}

// Provider observes one cluster. It is safe for concurrent use.
type Provider struct {
	survey.Peers
	config Config
}

var _ cloud.Provider = (*Provider)(nil)

var routes = []rest.Route{
	{Method: "POST", Path: "/auth/tokens", Action: "identity login", Login: true},
	{Method: "POST", Path: "/v2.0/tokens", Action: "identity login", Login: true},
	{Method: "GET", Path: "/servers/detail", Action: "compute servers list", Permission: "os_compute_api:servers:detail"},
	{Method: "GET", Path: "/servers/*", Action: "compute server show", Permission: "os_compute_api:servers:show"},
	{Method: "GET", Path: "/flavors/detail", Action: "compute flavors list"},
	{Method: "GET", Path: "/volumes/detail", Action: "block-storage volumes list", Permission: "volume:get_all"},
	{Method: "GET", Path: "/limits", Action: "compute limits show", Permission: "os_compute_api:limits"},
	{Method: "GET", Path: "/images", Action: "image list", Permission: "get_images"},
	{Method: "GET", Path: "/security-groups", Action: "network security-groups list", Permission: "get_security_group"},
	{Method: "GET", Path: "/floatingips", Action: "network floating-ips list", Permission: "get_floatingip"},
	{Method: "GET", Path: "/lbaas/loadbalancers", Action: "load-balancer list", Permission: "os_load-balancer_api:loadbalancer:get_all"},
	{Method: "GET", Path: "/lbaas/listeners", Action: "load-balancer listeners list", Permission: "os_load-balancer_api:listener:get_all"},
	{Method: "GET", Path: "/lbaas/pools", Action: "load-balancer pools list", Permission: "os_load-balancer_api:pool:get_all"},
	{Method: "PUT", Path: "/lbaas/pools/*/members/*", Action: "load-balancer member set", Permission: "os_load-balancer_api:member:put"},
	{Method: "GET", Path: "/lbaas/pools/*/members", Action: "load-balancer members list", Permission: "os_load-balancer_api:member:get_all"},
	{Method: "GET", Path: "/lbaas/healthmonitors", Action: "load-balancer monitors list", Permission: "os_load-balancer_api:healthmonitor:get_all"},
	{Method: "GET", Path: "*", Action: "service versions list"},
}

// New returns a client for a cluster's OpenStack resources. It makes no call.
func New(c Config) (*Provider, error) {
	switch a := c.Auth; {
	case c.Cluster == "":
		return nil, fmt.Errorf("openstack: %w: no cluster name", cloud.ErrUsage)
	case a.IdentityEndpoint == "":
		return nil, fmt.Errorf("openstack: %w: no identity service; set OS_AUTH_URL, or OPENSTACK_CREDENTIAL_FILE", cloud.ErrUsage)
	case a.Password == "" && a.ApplicationCredentialSecret == "" && a.TokenID == "":
		return nil, fmt.Errorf("openstack: %w: no credentials; set OS_USERNAME and OS_PASSWORD, or OS_APPLICATION_CREDENTIAL_ID and OS_APPLICATION_CREDENTIAL_SECRET", cloud.ErrDenied)
	}
	p := &Provider{config: c}
	p.Peers = survey.Peers{Cluster: c.Cluster, List: p.listMachines}
	return p, nil
}

// session is one login.
type session struct {
	provider *gophercloud.ProviderClient
	region   gophercloud.EndpointOpts
}

// login logs in. The session is valid for calls under ctx only.
func (p *Provider) login(ctx context.Context) (*session, error) {
	return p.loginWithTransport(ctx, func(t *rest.Transport) http.RoundTripper { return t.Session(ctx) })
}

// loginWithTransport logs in through the round tripper that transport derives from the configured one.
func (p *Provider) loginWithTransport(ctx context.Context, transport func(*rest.Transport) http.RoundTripper) (*session, error) {
	const attempt = "log in to OpenStack"
	client, err := openstack.NewClient(p.config.Auth.IdentityEndpoint)
	if err != nil {
		return nil, fmt.Errorf("%s at %q: %w: %w", attempt, p.config.Auth.IdentityEndpoint, cloud.ErrUsage, err)
	}
	t := p.config.HTTP
	t.Routes = routes
	t.Secrets = []string{p.config.Auth.Password, p.config.Auth.Passcode, p.config.Auth.ApplicationCredentialSecret}
	client.HTTPClient = *t.Client()
	client.HTTPClient.Transport = transport(&t)
	client.UserAgent.Prepend("muster")
	if err := openstack.Authenticate(ctx, client, p.config.Auth); err != nil {
		return nil, rest.Classify(attempt, err)
	}
	return &session{provider: client, region: gophercloud.EndpointOpts{Region: p.config.Region}}, nil
}

func (p *Provider) listMachines(ctx context.Context, _ func(cluster.Role) bool) ([]survey.Machine, error) {
	s, err := p.login(ctx)
	if err != nil {
		return nil, err
	}
	list, err := p.servers(ctx, s)
	if err != nil {
		return nil, err
	}
	return p.toMachines(list), nil
}

// Observe reads the cluster's servers, load balancer and security groups. The result's Gaps lists what failed.
func (p *Provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	s, ctx, cancel := survey.Begin(ctx, p.config.Cluster, cluster.OpenStack)
	defer cancel()
	in, err := p.login(ctx)
	if err != nil {
		return nil, err
	}
	var (
		list      []servers.Server
		balancers []cloud.LoadBalancer
		secGroups []securityGroup
	)
	err = s.Observe(ctx,
		survey.Part{What: cloud.GapInstances, Observe: func(ctx context.Context) (err error) {
			list, err = p.servers(ctx, in)
			return err
		}},
		survey.Part{What: cloud.GapLoadBalancers, Observe: func(ctx context.Context) (err error) {
			balancers, err = p.loadBalancers(ctx, s, in)
			return err
		}},
		survey.Into(&secGroups, cloud.GapNetwork, in.securityGroups),
	)
	if err != nil {
		return nil, err
	}
	machines := p.toMachines(list)
	survey.NameTargets(balancers, machines)
	groups := s.Groups(machines, noUserDataReason)
	return s.Finish(cloud.Observation{
		Groups:        groups,
		LoadBalancers: balancers,
		Network:       p.evaluateNetwork(list, secGroups, s.Missing(cloud.GapNetwork) || s.Missing(cloud.GapInstances)),
		Roles:         s.Tokens(groups),
	}), nil
}

// servers lists the cluster's servers. Nova cannot filter by metadata, so all of the project's are read.
func (p *Provider) servers(ctx context.Context, s *session) ([]servers.Server, error) {
	attempt := "list servers of " + p.config.Cluster
	client, err := openstack.NewComputeV2(s.provider, s.region)
	if err != nil {
		return nil, s.explainEndpoint(attempt, err)
	}
	client.Microversion = microversion
	all, err := listAll(ctx, attempt, servers.List(client, servers.ListOpts{}), servers.ExtractServers)
	foreign := func(s servers.Server) bool {
		return cmp.Or(s.Metadata[metaCluster], s.Metadata[metaOwner]) != p.config.Cluster
	}
	return slices.DeleteFunc(all, foreign), err
}

// listAll reads all pages of an OpenStack list and decodes them with extract. attempt describes the call in errors.
func listAll[T any](ctx context.Context, attempt string, pager pagination.Pager, extract func(pagination.Page) ([]T, error)) ([]T, error) {
	page, err := pager.AllPages(ctx)
	if err != nil {
		return nil, rest.Classify(attempt, err)
	}
	all, err := extract(page)
	return all, rest.Classify(attempt, err)
}

// explainEndpoint explains that the catalogue does not have a service.
func (s *session) explainEndpoint(attempt string, err error) error {
	if _, ok := errors.AsType[*gophercloud.ErrEndpointNotFound](err); ok {
		return fmt.Errorf("%s: %w: the catalogue has no such service in region %q", attempt, cloud.ErrUsage, s.region.Region)
	}
	return rest.Classify(attempt, err)
}

func (p *Provider) toMachines(list []servers.Server) []survey.Machine {
	out := make([]survey.Machine, 0, len(list))
	for _, s := range list {
		m := survey.Machine{
			ID: s.ID, Name: s.Name, Zone: s.AvailabilityZone, State: strings.ToLower(s.Status), Launched: s.Created,
			Addr:     p.fixedAddr(s),
			Group:    s.Metadata[metaGroup],
			Role:     survey.Role(s.Metadata[metaRole]),
			Outdated: s.Status == "ERROR", // kOps replaces such a server, whatever it was made from
		}
		if g, c := s.Metadata[metaGroupGeneration], s.Metadata[metaClusterGeneration]; g != "" && c != "" {
			m.Fingerprint = c + "-" + g
		}
		switch s.Status {
		case "ACTIVE", "BUILD", "REBUILD", "REBOOT", "HARD_REBOOT", "MIGRATING", "PASSWORD", "RESIZE", "VERIFY_RESIZE", "REVERT_RESIZE":
			m.Alive = true
		}
		if s.Userdata != nil {
			// Nova returns base64; anything else is used as it is
			data, err := base64.StdEncoding.DecodeString(*s.Userdata)
			if err != nil {
				data = []byte(*s.Userdata)
			}
			m.UserData = data
		}
		out = append(out, m)
	}
	return out
}

// fixedAddr returns a server's fixed address on the network in its metadata, or else the one with the cluster's name.
func (p *Provider) fixedAddr(s servers.Server) netip.Addr {
	network := cmp.Or(s.Metadata[metaNetwork], p.config.Cluster)
	list, _ := s.Addresses[network].([]any)
	var fallback netip.Addr
	for _, entry := range list {
		e, _ := entry.(map[string]any)
		text, _ := e["addr"].(string)
		if kind, ok := e["OS-EXT-IPS:type"].(string); ok && kind != "fixed" {
			continue
		}
		a := survey.Addr(text)
		if a.Is4() {
			return a
		}
		if !fallback.IsValid() {
			fallback = a
		}
	}
	return fallback
}
