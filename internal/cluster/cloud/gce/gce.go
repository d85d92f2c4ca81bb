// Package gce observes a cluster on Google Compute Engine.
//
// kOps creates a managed instance group for each instance group and zone, from a template whose metadata has the names of
// the cluster and the group and the boot script. An instance's metadata names its template, which tells old and new
// instances apart. The network load balancer passes packets through unchanged: whoever may reach the machines behind it may
// reach it.
//
// It uses the REST API directly; see [list]. It is read-only.
package gce

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// Base URLs of the APIs.
const (
	computeURL = "https://compute.googleapis.com/compute/v1"
	projectURL = "https://cloudresourcemanager.googleapis.com/v1"
	storageURL = "https://storage.googleapis.com/storage/v1"
	// scope is the only one that all calls accept; what a credential may do is decided by its roles. Compute does not accept
	// cloud-platform.read-only, nor does reading a bucket's policy accept any read-only one.
	scope = "https://www.googleapis.com/auth/cloud-platform"
)

// noUserDataReason is the reason of the gap for a missing boot configuration.
const noUserDataReason = "the instance template has neither a startup-script nor user-data, or it could not be read"

// Config identifies the cluster and how to reach the API.
type Config struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Project is the cluster's project. Empty: that of the credentials.
	Project string
	// Credentials are the contents of a key file. Empty: the application default credentials, that is the file in
	// GOOGLE_APPLICATION_CREDENTIALS, gcloud's login, or the machine's service account.
	Credentials []byte
	// Compute, Projects and Storage are the base URLs of the three APIs. Empty:
	// Google's own.
	Compute, Projects, Storage string
	// Metadata is the base URL of the metadata service. Empty: Google's.
	Metadata string
	// HTTP configures the transport; its Routes are ignored.
	HTTP rest.Transport
}

// FromEnv returns the configuration of a cluster from kOps's and Google's environment variables.
func FromEnv(name string, getenv func(string) string) Config {
	return Config{Cluster: name, Project: cmp.Or(getenv("GOOGLE_CLOUD_PROJECT"), getenv("GCP_PROJECT"), getenv("CLOUDSDK_CORE_PROJECT"))}
}

// Provider observes one cluster. It is safe for concurrent use.
type Provider struct {
	survey.Peers
	config Config
}

var _ cloud.Provider = (*Provider)(nil)

var routes = []rest.Route{
	{Method: "POST", Path: "/token", Action: "oauth2 token", Login: true},
	{Method: "GET", Path: "/aggregated/instances", Action: "compute.instances.aggregatedList", Permission: "compute.instances.list"},
	{Method: "GET", Path: "/aggregated/instanceGroupManagers", Action: "compute.instanceGroupManagers.aggregatedList", Permission: "compute.instanceGroupManagers.list"},
	{Method: "GET", Path: "/aggregated/disks", Action: "compute.disks.aggregatedList", Permission: "compute.disks.list"},
	{Method: "GET", Path: "/global/instanceTemplates", Action: "compute.instanceTemplates.list", Permission: "compute.instanceTemplates.list"},
	{Method: "GET", Path: "/global/firewalls", Action: "compute.firewalls.list", Permission: "compute.firewalls.list"},
	{Method: "GET", Path: "/aggregated/forwardingRules", Action: "compute.forwardingRules.aggregatedList", Permission: "compute.forwardingRules.list"},
	{Method: "GET", Path: "/backendServices/*", Action: "compute.regionBackendServices.get", Permission: "compute.regionBackendServices.get"},
	{Method: "POST", Path: "/backendServices/*/getHealth", Action: "compute.regionBackendServices.getHealth", Permission: "compute.regionBackendServices.get"},
	{Method: "GET", Path: "/targetPools/*", Action: "compute.targetPools.get", Permission: "compute.targetPools.get"},
	{Method: "POST", Path: "/targetPools/*/getHealth", Action: "compute.targetPools.getHealth", Permission: "compute.targetPools.get"},
	{Method: "GET", Path: "/*ealthChecks/*", Action: "compute.healthChecks.get", Permission: "compute.healthChecks.get"},
	{Method: "GET", Path: "/global/images/*", Action: "compute.images.get", Permission: "compute.images.get"},
	{Method: "GET", Path: "/machineTypes/*", Action: "compute.machineTypes.get", Permission: "compute.machineTypes.get"},
	{Method: "GET", Path: "/regions/*", Action: "compute.regions.get", Permission: "compute.regions.get"},
	{Method: "POST", Path: "/projects/*:getIamPolicy", Action: "resourcemanager.projects.getIamPolicy", Permission: "resourcemanager.projects.getIamPolicy"},
	{Method: "GET", Path: "/b/*/iam", Action: "storage.buckets.getIamPolicy", Permission: "storage.buckets.getIamPolicy"},
}

// New returns a read-only client for a cluster's GCE resources. It makes no call.
func New(c Config) (*Provider, error) {
	if c.Cluster == "" {
		return nil, fmt.Errorf("gce: %w: no cluster name", cloud.ErrUsage)
	}
	for at, defaultURL := range map[*string]string{&c.Compute: computeURL, &c.Projects: projectURL, &c.Storage: storageURL} {
		*at = strings.TrimSuffix(cmp.Or(*at, defaultURL), "/")
	}
	p := &Provider{config: c}
	p.Peers = survey.Peers{Cluster: c.Cluster, List: p.listMachines}
	return p, nil
}

// isThrottled recognises throttling, which is a 403 like a denial.
func isThrottled(status int, body []byte) bool {
	text := string(body)
	return status == http.StatusForbidden && (strings.Contains(text, `"rateLimitExceeded"`) || strings.Contains(text, `"userRateLimitExceeded"`))
}

// login finds the credentials and fetches a token. The session is valid for calls under ctx only.
func (p *Provider) login(ctx context.Context) (*session, error) {
	t := p.config.HTTP
	t.Routes, t.Throttled = routes, isThrottled
	transport := t.Session(ctx)
	anonymous := t.Client()
	anonymous.Transport = transport
	creds, err := p.credentials(context.WithValue(ctx, oauth2.HTTPClient, anonymous))
	if err != nil {
		// the error may quote the key file
		return nil, fmt.Errorf("gce: %w: no usable credentials; set GOOGLE_APPLICATION_CREDENTIALS or log in with gcloud auth application-default login", cloud.ErrDenied)
	}
	token, err := creds.TokenSource.Token()
	if err != nil {
		return nil, transport.Classify("log in to Google", err)
	}
	project := cmp.Or(p.config.Project, creds.ProjectID)
	if project == "" {
		return nil, fmt.Errorf("gce: %w: no project; set GOOGLE_CLOUD_PROJECT", cloud.ErrUsage)
	}
	client := t.Client()
	client.Transport = &oauth2.Transport{Source: oauth2.StaticTokenSource(token), Base: transport}
	return &session{config: p.config, project: project, client: client}, nil
}

func (p *Provider) credentials(ctx context.Context) (*google.Credentials, error) {
	if len(p.config.Credentials) == 0 {
		return google.FindDefaultCredentials(ctx, scope)
	}
	var file struct {
		Type google.CredentialsType `json:"type"`
	}
	if err := json.Unmarshal(p.config.Credentials, &file); err != nil {
		return nil, err
	}
	return google.CredentialsFromJSONWithType(ctx, p.config.Credentials, file.Type, scope)
}

// listMachines returns the address, role and state of each machine. If a zone cannot be read, it returns both the machines of the other
// zones and the error.
func (p *Provider) listMachines(ctx context.Context, _ func(cluster.Role) bool) ([]survey.Machine, error) {
	s, err := p.login(ctx)
	if err != nil {
		return nil, err
	}
	list, err := s.instances(ctx)
	machines := make([]survey.Machine, 0, len(list))
	for _, in := range list {
		machines = append(machines, survey.Machine{Instance: in.toInstance(), Role: in.role(p.config.Cluster), Alive: in.isRunningOrStarting()})
	}
	return machines, err
}

// Observe reads the cluster's instances, groups, load balancers, firewalls and IAM bindings; Gaps lists what failed.
func (p *Provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	s, ctx, cancel := survey.Begin(ctx, p.config.Cluster, cluster.GCE)
	defer cancel()
	in, err := p.login(ctx)
	if err != nil {
		return nil, err
	}
	var (
		list      []instance
		managers  []manager
		templates []template
		balancers []cloud.LoadBalancer
		firewalls []firewall
		policy    policy
	)
	err = s.Observe(ctx,
		survey.Into(&list, cloud.GapInstances, in.instances),
		survey.Into(&managers, cloud.GapGroups, in.listMIGs),
		survey.Into(&templates, cloud.GapBoot, in.templates),
		survey.Part{What: cloud.GapLoadBalancers, Observe: func(ctx context.Context) (err error) {
			balancers, err = in.loadBalancers(ctx, s)
			return err
		}},
		survey.Into(&firewalls, cloud.GapNetwork, in.firewalls),
		survey.Into(&policy, cloud.GapPermissions, in.projectIAMPolicy),
	)
	if err != nil {
		return nil, err
	}
	groups := assembleGroups(s, p.config.Cluster, list, managers, templates)
	var roles []cloud.Role // unknown without the project's policy
	if !s.Missing(cloud.GapPermissions) {
		roles = in.roles(ctx, s, groups, policy)
	}
	partial := s.Missing(cloud.GapNetwork) || s.Missing(cloud.GapInstances)
	return s.Finish(cloud.Observation{
		Groups:        groups,
		LoadBalancers: balancers,
		Network:       evaluateNetwork(p.config.Cluster, list, firewalls, partial),
		Roles:         roles,
	}), nil
}

// metadataURL is the base URL of the metadata service.
const metadataURL = "http://169.254.169.254/computeMetadata/v1"

// Self asks the metadata service which instance this is; no login is needed.
func Self(ctx context.Context, c Config) (cloud.Self, error) {
	m := rest.Metadata{Base: cmp.Or(c.Metadata, metadataURL), HTTP: c.HTTP, Header: http.Header{"Metadata-Flavor": {"Google"}}}
	got, err := m.All(ctx, "instance/attributes/cluster-name", "instance/name", "instance/network-interfaces/0/ip")
	if err != nil {
		return cloud.Self{}, err
	}
	return cloud.Self{Cluster: got[0], Name: got[1], Addr: survey.Addr(got[2])}, nil
}
