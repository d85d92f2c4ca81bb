package preflight

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/timing"
)

// API is the context of a kubeconfig that was selected for a cluster.
type API struct {
	// Config selects the context by its name, so that it stays the same if somebody switches the current one.
	Config kube.Config
	// Verified reports whether its API server is the cluster's. If not, Err says why that is unknown.
	Verified bool
	// Err is why it cannot be used now, and what to do; nil if it can. It is a *kube.ConfigError if there is no kubeconfig.
	Err error
	// Down reports whether Err is that the API server does not answer.
	Down bool
	// Expires is when its credentials expire; see [kube.Client.Expiry].
	Expires time.Time

	endpoint string // see [journal.Identity.API]
}

// SelectContext returns the context that leads to the cluster. One that is given is the only candidate. Otherwise the
// candidates are the one that the run used before, if any, the current one, and the one with the cluster's name. The error is
// a *MismatchError if none can be the cluster's, or ctx's.
func (c Cluster) SelectContext(ctx context.Context, given kube.Config, before string) (API, error) {
	var unusable []API
	var mismatch error
	for _, candidate := range c.candidates(given, before) {
		api, err := c.verify(ctx, candidate)
		switch {
		case ctx.Err() != nil:
			return API{}, ctx.Err()
		case err != nil:
			mismatch = cmp.Or(mismatch, err)
		case api.Err == nil:
			return api, nil
		default:
			unusable = append(unusable, api)
		}
	}
	if len(unusable) == 0 {
		return API{}, mismatch
	}
	return unusable[max(0, slices.IndexFunc(unusable, func(a API) bool { return a.Verified }))], nil
}

// candidates returns the contexts to try, at least one. Those with the cluster's CA come first, which usually avoids a
// login by another cluster's exec plugin.
func (c Cluster) candidates(given kube.Config, before string) []kube.Config {
	contexts, err := kube.ReadContexts(given.Kubeconfig)
	if err != nil || given.Context != "" {
		return []kube.Config{given}
	}
	var likely, others []kube.Config
	for _, name := range []string{before, contexts.Current, c.Name} {
		candidate := kube.Config{Kubeconfig: given.Kubeconfig, Context: name, Transport: given.Transport}
		switch {
		case contexts.Servers[name] == "", slices.Contains(likely, candidate), slices.Contains(others, candidate):
		case c.Recognizes(candidate):
			likely = append(likely, candidate)
		default:
			others = append(others, candidate)
		}
	}
	if len(likely)+len(others) == 0 {
		return []kube.Config{given}
	}
	return append(likely, others...)
}

// LikelyContext returns the context of the default kubeconfig that looks like the cluster's or has its name; zero if there is
// none. It makes no request.
func (c Cluster) LikelyContext() kube.Config {
	for _, candidate := range c.candidates(kube.Config{}, "") {
		if candidate.Context == c.Name || candidate.Context != "" && c.Recognizes(candidate) {
			return candidate
		}
	}
	return kube.Config{}
}

// Recognizes reports whether a context looks like the cluster's. It makes no request, and does not need [Cluster.Cloud].
func (c Cluster) Recognizes(config kube.Config) bool {
	client, err := kube.Open(config)
	return err == nil && c.matchesClusterCAOrPreviousEndpoint(client)
}

func (c Cluster) matchesClusterCAOrPreviousEndpoint(client *kube.Client) bool {
	if c.otherClusterName(client) != "" { // several clusters may have been given the same CA
		return false
	}
	if c.PreviousIdentity.API != "" && c.PreviousIdentity.API == endpointDigest(client) {
		return true
	}
	return slices.ContainsFunc(client.Authorities(), func(a *x509.Certificate) bool {
		return slices.ContainsFunc(c.Authorities, func(b *x509.Certificate) bool {
			return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
		})
	})
}

// otherClusterName returns the name of the cluster that kOps exported a context for, if that is another one. kOps sets
// tls-server-name (v1.36.2:pkg/kubeconfig/create_kubecfg.go, BuildKubecfg).
func (c Cluster) otherClusterName(client *kube.Client) string {
	if name, ok := strings.CutPrefix(client.Rest.ServerName, kops.APIInternalPrefix); ok && name != c.Name {
		return name
	}
	return ""
}

// endpointDigest returns a digest of a client's server URL, TLS server name and CAs; empty if it does not verify the
// server.
func endpointDigest(client *kube.Client) string {
	if client.Rest.Insecure || client.Base.Scheme != "https" {
		return ""
	}
	data := fmt.Appendf(nil, "%s\n%s\n", client.Base, client.Rest.ServerName)
	for _, a := range client.Authorities() {
		data = append(data, a.Raw...)
	}
	return fmt.Sprintf("%.16x", sha256.Sum256(data))
}

// verify checks that a kubeconfig context leads to the cluster. Nodes decide where they can be listed: an access proxy
// in front of the API server has a CA of its own. The error is a *MismatchError.
func (c Cluster) verify(ctx context.Context, config kube.Config) (API, error) {
	api := API{Config: config}
	client, err := kube.Open(config)
	if err != nil {
		api.Err = err
		return api, nil
	}
	defer client.Close()
	api.Verified, api.Expires, api.endpoint = c.matchesClusterCAOrPreviousEndpoint(client), client.Expiry(), endpointDigest(client)
	name := describeKubeconfigContext(config)
	advice := func() string { return "pass another --context, or " + c.exportAdvice(config) }
	nodes, err := listNodes(ctx, client)
	switch other := c.otherClusterName(client); {
	case slices.ContainsFunc(nodes, func(n node) bool { return c.isClusterNode(n, api.Verified) }):
		api.Verified = true
	case other != "":
		return api, mismatchf("%s leads to %s, not to %s; %s", name, other, c.Name, advice())
	case len(nodes) > 0 && api.Verified:
		return api, mismatchf("%s matches the state store, but none of its Nodes (such as %s) is an instance of %s in this cloud account; %s, and --context",
			name, humanize.Line(nodes[0].Metadata.Name), c.Name, c.cloudCredentialsAdvice())
	case err == nil && !api.Verified:
		return api, mismatchf("%s does not lead to %s: none of its Nodes is an instance of that cluster; %s", name, c.Name, advice())
	case err == nil: // the cluster's API server, with no Node yet
	case !api.Verified && len(c.Authorities) > 0 && len(client.Authorities()) > 0:
		return api, mismatchf("%s does not have the CA of %s, and its Nodes cannot be listed (%s); %s", name, c.Name, humanize.Line(err.Error()), advice())
	default:
		api.Down, api.Err = c.explainListError(api, client.Base.Hostname(), err)
	}
	return api, nil
}

// explainListError turns the failure to list Nodes at a server into a line that says what to do.
func (c Cluster) explainListError(api API, server string, cause error) (down bool, err error) {
	name, export := describeKubeconfigContext(api.Config), c.exportAdvice(api.Config)
	switch {
	case c.isGossipName(server) && errors.As(cause, new(*net.DNSError)):
		if address := c.balancerAddress(); address != "" {
			return true, fmt.Errorf("the server of %s is %s, which is not in any DNS zone; change it to the load balancer's address, https://%s, or %s", name, server, address, export)
		}
		return true, fmt.Errorf("the server of %s is %s, which is not in any DNS zone; Muster has found no load balancer, so change it to the address of a control-plane node", name, server)
	case !api.Expires.IsZero() && time.Now().After(api.Expires):
		return false, fmt.Errorf("the credentials of %s expired at %s UTC; %s", name, api.Expires.UTC().Format(time.DateTime), export)
	case apierrors.IsUnauthorized(cause):
		return false, fmt.Errorf("the API server rejects the credentials of %s; log in again, or %s", name, export)
	case apierrors.IsForbidden(cause):
		return false, fmt.Errorf("the user of %s is not allowed to list Nodes; %s; or pass another --context, or %s", name, access.Advice, export)
	}
	return true, fmt.Errorf("cannot reach the API server of %s: %s; check your VPN, proxy and login, or %s", name, humanize.Line(cause.Error()), export)
}

// exportAdvice says how to export a kubeconfig, and names the context that kOps writes if another one is in use.
func (c Cluster) exportAdvice(config kube.Config) string {
	export := c.Export()
	if config.Context == c.Name {
		return export.Advice()
	}
	return export.afterInstalling(fmt.Sprintf("use context %q, which this writes: %s", c.Name, export.ExportKubeconfig()))
}

// isGossipName reports whether a host is a name of the cluster's API that no DNS server has. kOps writes api.NAME into a kubeconfig if
// it finds no load balancer, and api.internal.NAME with --internal (v1.36.2:pkg/kubeconfig/create_kubecfg.go, BuildKubecfg).
func (c Cluster) isGossipName(host string) bool {
	return kops.IsInGossipZone(host) && (host == "api."+c.Name || host == kops.APIInternalPrefix+c.Name)
}

// balancerAddress returns the host of the load balancer that external clients use, as in a URL; empty if there is none.
func (c Cluster) balancerAddress() string {
	lb, found := lists.Find(c.Cloud.LoadBalancers, c.Cloud.IsForExternalClients)
	if !found {
		lb, found = c.Cloud.APIBalancer()
	}
	if classic := c.Cloud.ClassicBalancers(); !found && len(classic) > 0 {
		lb = classic[0]
	}
	if lb.DNSName != "" || len(lb.Addresses) == 0 {
		return humanize.Line(lb.DNSName)
	}
	address := lb.Addresses[max(0, slices.IndexFunc(lb.Addresses, func(a netip.Addr) bool { return !a.IsPrivate() }))]
	return netip.AddrPortFrom(address, kops.APIPort).String()
}

func describeKubeconfigContext(config kube.Config) string {
	if config.Context == "" {
		return "the in-cluster configuration" // client-go's fallback in a pod without a kubeconfig
	}
	return fmt.Sprintf("context %q", config.Context)
}

// node is the part of a Node that identifies its instance.
type node struct {
	Metadata struct{ Name string }
	Spec     struct{ ProviderID string }
}

// isClusterNode reports whether a Node is one of the cluster's instances. A host name alone counts only if the API server is recognized,
// because on Azure those of two clusters can be the same.
func (c Cluster) isClusterNode(n node, recognized bool) bool {
	name, id := n.Metadata.Name, n.Spec.ProviderID
	return slices.ContainsFunc(c.Cloud.Groups, func(g cloud.Group) bool {
		inGroup := g.ID != "" && strings.Contains(strings.ToLower(id), strings.ToLower(g.ID))
		return slices.ContainsFunc(g.Instances, func(i cloud.Instance) bool {
			return i.RunsNode(name, id) && (recognized || inGroup || name == i.ID || i.RunsNode("", id))
		})
	})
}

const (
	// listAttempts is how often Nodes are asked for: a load balancer with a dead target fails some connections.
	listAttempts = 3
	listTimeout  = 10 * time.Second
	listInterval = time.Second
	// One page of Nodes is enough to find one instance, however large the cluster is.
	pageSize  = "100"
	pageBytes = 32 << 20
)

func listNodes(ctx context.Context, client *kube.Client) ([]node, error) {
	for attempt := 1; ; attempt++ {
		var list struct{ Items []node }
		listing, cancel := context.WithTimeout(ctx, listTimeout)
		err := client.Get(listing, "api/v1/nodes", url.Values{"limit": {pageSize}}, pageBytes, &list)
		cancel()
		// After a 401 an exec plugin gets new credentials, so that one is repeated, too.
		if err == nil || attempt == listAttempts || apierrors.IsForbidden(err) {
			return list.Items, err
		}
		if timing.Sleep(ctx, listInterval) != nil {
			return nil, ctx.Err()
		}
	}
}
