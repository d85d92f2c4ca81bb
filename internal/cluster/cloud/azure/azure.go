// Package azure observes a cluster on Azure.
//
// kOps creates a scale set for each instance group and tags it with the cluster, the group and the role. The API returns a
// scale set's user-data, and for each machine whether it has the latest model, which tells old and new machines apart.
// Permissions are role assignments of a scale set's identity; kOps never revokes what an older release granted.
//
// It uses the REST API directly, through the SDK's pipeline; see [list]. It is read-only.
package azure

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/arm"
	azcloud "github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// kOps's tags.
const (
	tagCluster = "KubernetesCluster"
	tagGroup   = "kops.k8s.io_instancegroup"
	tagRole    = "k8s.io_role_" // and the role
)

// noUserDataReason is the reason of the gap for a missing boot configuration.
const noUserDataReason = "the scale set has no user-data, or it could not be read"

// Config identifies the cluster and how to reach the API.
type Config struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Subscription is the ID of the subscription. Required.
	Subscription string
	// ResourceGroup is the cluster's resource group. Empty: the one with the cluster's name, as kOps creates it.
	ResourceGroup string
	// Credential is the login. Nil: Azure's default credential chain, that is AZURE_TENANT_ID, AZURE_CLIENT_ID and the like,
	// the machine's identity, or the login of az.
	Credential azcore.TokenCredential
	// Endpoint is the base URL of the resource manager. Empty: that of public
	// Azure. One without TLS is meant for tests on the loopback interface.
	Endpoint string
	// Metadata is the base URL of the metadata service. Empty: Azure's.
	Metadata string
	// HTTP configures the transport; its Routes are ignored.
	HTTP rest.Transport
}

// FromEnv returns the configuration of a cluster from kOps's environment variables.
func FromEnv(name string, getenv func(string) string) Config {
	return Config{Cluster: name, Subscription: getenv("AZURE_SUBSCRIPTION_ID"), ResourceGroup: getenv("AZURE_RESOURCE_GROUP")}
}

// Provider observes one cluster. It is safe for concurrent use.
type Provider struct {
	survey.Peers
	config  Config
	manager *arm.Client
}

var _ cloud.Provider = (*Provider)(nil)

var routes = []rest.Route{
	{Method: "GET", Path: "/Microsoft.Compute/virtualMachineScaleSets", Action: "virtualMachineScaleSets list", Permission: "Microsoft.Compute/virtualMachineScaleSets/read"},
	{Method: "GET", Path: "/virtualMachineScaleSets/*", Action: "virtualMachineScaleSets get", Permission: "Microsoft.Compute/virtualMachineScaleSets/read"},
	{
		Method: "GET", Path: "/virtualMachineScaleSets/*/virtualMachines", Action: "virtualMachineScaleSets/virtualMachines list",
		Permission: "Microsoft.Compute/virtualMachineScaleSets/virtualMachines/read",
	},
	{
		Method: "GET", Path: "/virtualMachineScaleSets/*/virtualMachines/*", Action: "virtualMachineScaleSets/virtualMachines get",
		Permission: "Microsoft.Compute/virtualMachineScaleSets/virtualMachines/read",
	},
	{
		Method: "GET", Path: "/virtualMachineScaleSets/*/networkInterfaces", Action: "virtualMachineScaleSets/networkInterfaces list",
		Permission: "Microsoft.Compute/virtualMachineScaleSets/networkInterfaces/read",
	},
	{Method: "GET", Path: "/Microsoft.Compute/disks", Action: "disks list", Permission: "Microsoft.Compute/disks/read"},
	{Method: "GET", Path: "/Microsoft.Compute/skus", Action: "skus list", Permission: "Microsoft.Compute/skus/read"},
	{Method: "GET", Path: "/locations/*/usages", Action: "usages list", Permission: "Microsoft.Compute/locations/usages/read"},
	{Method: "GET", Path: "/skus/*/versions", Action: "virtualMachineImages list"},
	{Method: "GET", Path: "/skus/*/versions/*", Action: "virtualMachineImages get"},
	{Method: "GET", Path: "/Microsoft.Network/loadBalancers", Action: "loadBalancers list", Permission: "Microsoft.Network/loadBalancers/read"},
	{Method: "GET", Path: "/Microsoft.Network/natGateways", Action: "natGateways list", Permission: "Microsoft.Network/natGateways/read"},
	{Method: "GET", Path: "/Microsoft.Network/publicIPAddresses", Action: "publicIPAddresses list", Permission: "Microsoft.Network/publicIPAddresses/read"},
	{Method: "GET", Path: "/Microsoft.Network/networkSecurityGroups", Action: "networkSecurityGroups list", Permission: "Microsoft.Network/networkSecurityGroups/read"},
	{Method: "GET", Path: "/Microsoft.Authorization/roleAssignments", Action: "roleAssignments list", Permission: "Microsoft.Authorization/roleAssignments/read"},
}

// New returns a read-only client for a cluster's Azure resources. It makes no call.
func New(c Config) (*Provider, error) {
	switch {
	case c.Cluster == "":
		return nil, fmt.Errorf("azure: %w: no cluster name", cloud.ErrUsage)
	case c.Subscription == "":
		return nil, fmt.Errorf("azure: %w: no subscription; set AZURE_SUBSCRIPTION_ID", cloud.ErrUsage)
	}
	c.ResourceGroup = cmp.Or(c.ResourceGroup, c.Cluster)
	if c.Credential == nil {
		credential, err := azidentity.NewDefaultAzureCredential(nil)
		if err != nil {
			return nil, fmt.Errorf("azure: %w: no usable credentials; set AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET, or log in with az login", cloud.ErrDenied)
		}
		c.Credential = credential
	}
	t := c.HTTP
	t.Routes = routes
	options := &arm.ClientOptions{
		Transport:             t.Client(),
		Retry:                 policy.RetryOptions{MaxRetries: -1}, // the transport retries
		Telemetry:             policy.TelemetryOptions{ApplicationID: "muster"},
		DisableRPRegistration: true, // which would write
	}
	if c.Endpoint != "" {
		options.InsecureAllowCredentialWithHTTP = true
		options.Cloud = azcloud.Configuration{Services: map[azcloud.ServiceName]azcloud.ServiceConfiguration{
			azcloud.ResourceManager: {Endpoint: c.Endpoint, Audience: azcloud.AzurePublic.Services[azcloud.ResourceManager].Audience},
		}}
	}
	manager, err := arm.NewClient("muster", "v1.0.0", c.Credential, options)
	if err != nil {
		return nil, fmt.Errorf("azure: %w: %w", cloud.ErrUsage, err)
	}
	p := &Provider{config: c, manager: manager}
	p.Peers = survey.Peers{Cluster: c.Cluster, List: p.listMachines}
	return p, nil
}

// login fetches a token, which the calls after it share.
func (p *Provider) login(ctx context.Context) error {
	_, err := p.config.Credential.GetToken(ctx, policy.TokenRequestOptions{
		Scopes: []string{azcloud.AzurePublic.Services[azcloud.ResourceManager].Audience + "/.default"},
	})
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return rest.Classify("log in to Azure", ctx.Err())
	}
	// the message has a line for each way to log in; the code is enough
	code := aadCode.FindString(err.Error())
	if code != "" {
		code = " (" + code + ")"
	}
	return fmt.Errorf("log in to Azure: %w: no valid credentials%s; set AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET, or log in with az login", cloud.ErrDenied, code)
}

var aadCode = regexp.MustCompile(`AADSTS\d+`)

// listMachines returns the machines of the scale sets with a wanted role. If a scale set cannot be read, it returns both the machines of
// the other scale sets and the error.
func (p *Provider) listMachines(ctx context.Context, wanted func(cluster.Role) bool) (machines []survey.Machine, listErr error) {
	if err := p.login(ctx); err != nil {
		return nil, err
	}
	sets, err := p.scaleSets(ctx)
	if err != nil {
		return nil, err
	}
	for _, set := range sets {
		if wanted(set.role) {
			ms, err := p.machines(ctx, set)
			machines, listErr = append(machines, ms...), cmp.Or(listErr, err)
		}
	}
	return machines, listErr
}

// Observe reads the cluster's scale sets, load balancers, security groups and role assignments; Gaps lists what failed.
func (p *Provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	s, ctx, cancel := survey.Begin(ctx, p.config.Cluster, cluster.Azure)
	defer cancel()
	if err := p.login(ctx); err != nil {
		return nil, err
	}
	var (
		groups    []cloud.Group
		roles     []cloud.Role
		balancers []cloud.LoadBalancer
		nsgs      []networkSecurityGroup
		sets      []scaleSet
		nat       []netip.Addr
	)
	err := s.Observe(ctx,
		survey.Part{What: cloud.GapGroups, Observe: func(ctx context.Context) (err error) {
			if sets, err = p.scaleSets(ctx); err != nil {
				return err
			}
			groups = p.observeGroups(ctx, s, sets)
			roles = p.roles(ctx, s, sets)
			return nil
		}},
		survey.Part{What: cloud.GapLoadBalancers, Observe: func(ctx context.Context) (err error) {
			balancers, err = p.loadBalancers(ctx, s)
			if slices.ContainsFunc(balancers, func(lb cloud.LoadBalancer) bool { return lb.Scheme == "public" }) {
				nat = p.natAddrs(ctx)
			}
			return err
		}},
		survey.Into(&nsgs, cloud.GapNetwork, p.securityGroups),
	)
	if err != nil {
		return nil, err
	}
	normalizeTargetIDs(balancers, groups)
	return s.Finish(cloud.Observation{
		Groups:        groups,
		LoadBalancers: balancers,
		Network:       evaluateNetwork(nsgs, sets, balancers, nat, s.Missing(cloud.GapNetwork) || s.Missing(cloud.GapGroups)),
		Roles:         roles,
	}), nil
}
