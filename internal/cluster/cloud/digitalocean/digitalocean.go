// Package digitalocean observes a cluster on DigitalOcean.
//
// kOps creates individual droplets with tags for the cluster, the group and, since 1.36, the role. Tags cannot contain dots, so
// the cluster's name has hyphens instead: clusters whose names differ only in that cannot be told apart. The API does not return
// user-data and nothing marks a droplet as old, so boot configurations, tokens and generations are unknown, as is the health
// of the load balancer's targets.
//
// It is read-only.
package digitalocean

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/digitalocean/godo"
	"golang.org/x/oauth2"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
	"github.com/muster-dev/muster/internal/lists"
)

// The tags of kOps, up to the colon.
const (
	tagCluster = "KubernetesCluster"
	tagMaster  = "KubernetesCluster-Master" // of the control plane
	tagGroup   = "kops-instancegroup"
	tagRole    = "kops-instance-role" // since kOps 1.36
)

// perPage is the API's maximum page size.
const perPage = 200

// noUserDataReason is the reason of the gap for a missing boot configuration.
const noUserDataReason = "the DigitalOcean API does not return user-data"

// Config identifies the cluster and how to reach the API.
type Config struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Token is an API token that may read droplets, load balancers and
	// firewalls. Required, except for metadata.
	Token string
	// Endpoint is the API's base URL. Empty: DigitalOcean's.
	Endpoint string
	// Metadata is the base URL of the metadata service. Empty: DigitalOcean's.
	Metadata string
	// HTTP configures the transport; its Routes are ignored.
	HTTP rest.Transport
}

// FromEnv returns the configuration of a cluster from kOps's environment variables.
func FromEnv(name string, getenv func(string) string) Config {
	return Config{Cluster: name, Token: getenv("DIGITALOCEAN_ACCESS_TOKEN"), Endpoint: getenv("DIGITALOCEAN_API_URL")}
}

// Provider observes one cluster. It is safe for concurrent use.
type Provider struct {
	survey.Peers
	config Config
	client *godo.Client
}

var _ cloud.Provider = (*Provider)(nil)

var routes = []rest.Route{
	{Method: "GET", Path: "/v2/droplets", Action: "droplets.list", Permission: "droplet:read"},
	{Method: "GET", Path: "/v2/load_balancers", Action: "load_balancers.list", Permission: "load_balancer:read"},
	{Method: "GET", Path: "/v2/firewalls", Action: "firewalls.list", Permission: "firewall:read"},
	{Method: "GET", Path: "/v2/volumes", Action: "volumes.list", Permission: "block_storage:read"},
	{Method: "GET", Path: "/v2/sizes", Action: "sizes.list", Permission: "sizes:read"},
	{Method: "GET", Path: "/v2/images/*", Action: "images.get", Permission: "image:read"},
	{Method: "GET", Path: "/v2/account", Action: "account.get", Permission: "account:read"},
}

// New returns a read-only client for a cluster's DigitalOcean resources. It makes no call.
func New(c Config) (*Provider, error) {
	if c.Cluster == "" {
		return nil, fmt.Errorf("digitalocean: %w: no cluster name", cloud.ErrUsage)
	}
	if c.Token == "" {
		return nil, fmt.Errorf("digitalocean: %w: no API token; set DIGITALOCEAN_ACCESS_TOKEN", cloud.ErrDenied)
	}
	t := c.HTTP
	t.Routes = routes
	client := t.Client()
	client.Transport = &oauth2.Transport{Source: oauth2.StaticTokenSource(&oauth2.Token{AccessToken: c.Token}), Base: &t}
	options := []godo.ClientOpt{godo.SetUserAgent("muster")}
	if c.Endpoint != "" {
		options = append(options, godo.SetBaseURL(strings.TrimSuffix(c.Endpoint, "/")+"/"))
	}
	g, err := godo.New(client, options...)
	if err != nil {
		return nil, fmt.Errorf("digitalocean: endpoint %q: %w: %w", c.Endpoint, cloud.ErrUsage, err)
	}
	p := &Provider{config: c, client: g}
	p.Peers = survey.Peers{Cluster: c.Cluster, List: p.listMachines}
	return p, nil
}

func (p *Provider) listMachines(ctx context.Context, _ func(cluster.Role) bool) ([]survey.Machine, error) {
	droplets, err := p.droplets(ctx)
	return lists.Map(droplets, toMachine), err
}

// Observe reads the cluster's droplets, load balancer and firewalls. The result's Gaps lists what could not be read.
func (p *Provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	s, ctx, cancel := survey.Begin(ctx, p.config.Cluster, cluster.DigitalOcean)
	defer cancel()
	var (
		droplets  []godo.Droplet
		balancers []cloud.LoadBalancer
		firewalls []godo.Firewall
	)
	err := s.Observe(ctx,
		survey.Into(&droplets, cloud.GapInstances, p.droplets),
		survey.Into(&balancers, cloud.GapLoadBalancers, p.loadBalancers),
		survey.Part{What: cloud.GapNetwork, Observe: func(ctx context.Context) (err error) {
			firewalls, err = allPages(ctx, "list firewalls", p.client.Firewalls.List)
			return err
		}},
	)
	if err != nil {
		return nil, err
	}
	for _, lb := range balancers {
		s.Gap(cloud.GapHealth, lb.Name, "the DigitalOcean API does not report the health of load balancer targets")
	}
	groups := s.Groups(lists.Map(droplets, toMachine), noUserDataReason)
	return s.Finish(cloud.Observation{
		Groups:        groups,
		LoadBalancers: balancers,
		Network:       evaluateNetwork(droplets, balancers, firewalls, s.Missing(cloud.GapNetwork) || s.Missing(cloud.GapInstances)),
		Roles:         s.Tokens(groups),
	}), nil
}

// allPages reads all pages of a list.
func allPages[T any](ctx context.Context, what string, list func(context.Context, *godo.ListOptions) ([]T, *godo.Response, error)) ([]T, error) {
	var all []T
	for n := 1; ; n++ {
		page, resp, err := list(ctx, &godo.ListOptions{Page: n, PerPage: perPage})
		if err != nil {
			return nil, rest.Classify(what, err)
		}
		all = append(all, page...)
		if resp.Links == nil || resp.Links.IsLastPage() {
			return all, nil
		}
	}
}

// hyphenated returns the cluster's name as in tags.
func hyphenated(name string) string { return strings.ReplaceAll(name, ".", "-") }

func (p *Provider) droplets(ctx context.Context) ([]godo.Droplet, error) {
	tag := tagCluster + ":" + hyphenated(p.config.Cluster)
	all, err := allPages(ctx, "list droplets of "+p.config.Cluster,
		func(ctx context.Context, o *godo.ListOptions) ([]godo.Droplet, *godo.Response, error) {
			return p.client.Droplets.ListByTag(ctx, tag, o)
		})
	// exactly the tag, since that of another cluster may contain it
	return slices.DeleteFunc(all, func(d godo.Droplet) bool { return !slices.Contains(d.Tags, tag) }), err
}

func toMachine(d godo.Droplet) survey.Machine {
	addr, _ := d.PrivateIPv4()                         // empty without one
	launched, _ := time.Parse(time.RFC3339, d.Created) // zero without one
	m := survey.Machine{
		ID: strconv.Itoa(d.ID), Name: d.Name, State: d.Status, Addr: survey.Addr(addr), Launched: launched,
		Group: tagValue(d.Tags, tagGroup),
		Role:  roleFromTags(d.Tags),
		Alive: d.Status == "new" || d.Status == "active",
	}
	if d.Region != nil {
		m.Zone = d.Region.Slug
	}
	return m
}

// roleFromTags returns a droplet's role. Before kOps 1.36 only the control plane has a role tag, and kOps treats all
// other droplets as workers (pkg/nodeidentity/do/identify.go, fallbackRoleFromTags).
func roleFromTags(tags []string) cluster.Role {
	switch text := tagValue(tags, tagRole); {
	case text != "":
		return survey.Role(text)
	case tagValue(tags, tagMaster) != "":
		return cluster.RoleControlPlane
	}
	return cluster.RoleNode
}

func tagValue(tags []string, key string) string {
	for _, t := range tags {
		if k, v, ok := strings.Cut(t, ":"); ok && k == key {
			return v
		}
	}
	return ""
}

// metadataURL is the base URL of the metadata service.
const metadataURL = "http://169.254.169.254/metadata/v1"

// Self identifies this droplet from its metadata. It takes the cluster's name from the user-data, because the tag has
// hyphens for dots and gossip records need the exact name.
func Self(ctx context.Context, c Config) (cloud.Self, error) {
	m := rest.Metadata{Base: cmp.Or(c.Metadata, metadataURL), HTTP: c.HTTP, Header: http.Header{}}
	got, err := m.All(ctx, "id", "tags/", "interfaces/private/0/ipv4/address", "user-data")
	if err != nil {
		return cloud.Self{}, err
	}
	tag := tagValue(strings.Fields(got[1]), tagCluster)
	if tag == "" {
		return cloud.Self{}, fmt.Errorf("droplet %s: %w: it has no tag %s", got[0], cloud.ErrUsage, tagCluster)
	}
	boot, err := bootconfig.Parse([]byte(got[3]))
	if err != nil || hyphenated(boot.Cluster) != tag {
		return cloud.Self{}, fmt.Errorf("droplet %s: %w: its user-data does not name the cluster that is tagged %s", got[0], cloud.ErrUsage, tag)
	}
	return cloud.Self{Cluster: boot.Cluster, Name: got[0], Addr: survey.Addr(got[2])}, nil
}
