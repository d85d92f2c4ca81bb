package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
)

// Code names a reason for a [Refusal]. Codes are stable: scripts match them.
type Code string

// The reasons why a DNS mode is refused.
const (
	// CodeCloudDNSMode: kOps does not support the DNS mode on the cloud.
	CodeCloudDNSMode Code = "cloud-topology"
	// CodeReleaseWithoutGossip: the release refuses gossip clusters.
	CodeReleaseWithoutGossip Code = "release-without-gossip"
	// CodeReleaseWithoutHybrid: the release does not support hybrid.
	CodeReleaseWithoutHybrid Code = "release-without-hybrid"
	// CodeBecomesHybrid: the release makes workers stop gossiping by itself.
	CodeBecomesHybrid Code = "becomes-hybrid"
	// CodeWorkersStripped: the release removes the credentials that gossiping workers need to find the API.
	CodeWorkersStripped Code = "workers-stripped"
	// CodeNameNotGossip: the cluster's name does not end in .k8s.local.
	CodeNameNotGossip Code = "name-not-gossip"
	// CodeNameIsGossip: the cluster's name ends in .k8s.local.
	CodeNameIsGossip Code = "name-is-gossip"
	// CodeNameWithoutDot: the cluster's name has no dot.
	CodeNameWithoutDot Code = "name-without-dot"
	// CodeGossipFields: a configuration field of gossip is set.
	CodeGossipFields Code = "gossip-fields"
	// CodeNoLoadBalancer: the API has no load balancer.
	CodeNoLoadBalancer Code = "no-load-balancer"
	// CodeLoadBalancerClass: the AWS load balancer is a classic one.
	CodeLoadBalancerClass Code = "load-balancer-class"
	// CodeInternalLoop: an internal network load balancer would serve the nodes
	// behind it.
	CodeInternalLoop Code = "internal-loop"
	// CodeEndsTLS: the load balancer terminates TLS on the port that nodes use.
	CodeEndsTLS Code = "load-balancer-ends-tls"
	// CodeExternalDNS: external-dns has no hosted zone to write to.
	CodeExternalDNS Code = "external-dns"
	// CodeAPIServerRole: an instance group has the role APIServer.
	CodeAPIServerRole Code = "api-server-role"
	// CodeAPIServerCloud: the cloud has no instance groups of role APIServer.
	CodeAPIServerCloud Code = "api-server-cloud"
	// CodeWorkerGroupName: kops-controller rejects the name of an instance group of workers.
	CodeWorkerGroupName Code = "worker-group-name"
)

// Refusal is one reason why a spec cannot have a DNS mode.
type Refusal struct {
	Code Code

	// KopsAccepts is true if kOps accepts the spec nevertheless. The reason is then what happens to the nodes.
	KopsAccepts bool

	// Path is the offending field of the v1alpha2 spec.
	Path string

	// Why describes the blocker, in one sentence without a period.
	Why string

	// Next describes the fix, in one sentence without a period.
	Next string

	// Unset are the fields whose removal is that fix, as kops edit names them; none if it takes more.
	Unset []string
}

// String returns the refusal in one line.
func (f Refusal) String() string { return f.Path + ": " + f.Why + "; " + f.Next }

// Refusals returns the reasons, apart from the DNS type itself, why the spec cannot have the given DNS mode under the
// given kOps release: what kOps refuses, and what kOps accepts although nodes then cannot reach the API. An empty
// result means that setting the DNS type is enough.
//
// It ignores the order of changes: a spec may qualify for None although changing it directly would cut off the workers
// that gossip today. Package plan covers that.
func (c *Cluster) Refusals(target DNSMode, r kops.Release) []Refusal {
	var all []Refusal
	all = append(all, c.dnsModeRefusals(target, r)...)
	all = append(all, c.nameRefusals(target)...)
	all = append(all, c.gossipFieldRefusals(r)...)
	all = append(all, c.loadBalancerRefusals(target, r)...)
	all = append(all, c.dnsProviderRefusals(target)...)
	all = append(all, c.groupRefusals(target)...)
	all = append(all, c.workerGroupNameRefusals(target)...)
	return all
}

const dnsTypePath = "spec.topology.dns.type"

// dnsModeRefusals checks that the release supports the DNS mode on this cloud.
func (c *Cluster) dnsModeRefusals(target DNSMode, r kops.Release) []Refusal {
	gossips := target == Gossip || target == Hybrid
	known := rulesOf(r)
	f := Refusal{Path: dnsTypePath}
	switch {
	case !slices.Contains(DNSModes(), target):
		f.Code = CodeCloudDNSMode
		f.Why = fmt.Sprintf("DNS mode %q is unknown", string(target))
		f.Next = "choose one of " + joinWithCommas(DNSModes())
	case gossips && !r.Has(kops.Gossip):
		f.Code = CodeReleaseWithoutGossip
		f.Why = fmt.Sprintf("kOps %s refuses gossip clusters", r)
		f.Next = fmt.Sprintf("migrate the cluster to None with kOps %s before you use this release", kops.MigrationRelease)
	case target == Hybrid && !r.Has(kops.Hybrid):
		f.Code = CodeReleaseWithoutHybrid
		f.Why = fmt.Sprintf("kOps %s does not support hybrid", r)
		f.Next = fmt.Sprintf("use kOps %s, the only release that does", kops.MigrationRelease)
	case !Supports(c.Cloud, target, r):
		f.Code = CodeCloudDNSMode
		f.Why = fmt.Sprintf("kOps does not support the DNS mode %s on %q", target.Display(), string(c.Cloud))
		f.Next = "choose one of " + joinWithCommas(c.supportedDNSModes(r))
	case target == Gossip && r.Has(kops.Hybrid) && c.hasBalancerForNodes():
		f.Code, f.KopsAccepts, f.Path = CodeBecomesHybrid, true, "spec.api.loadBalancer"
		f.Why = fmt.Sprintf("kOps %s switches a gossip cluster with this load balancer to hybrid", r)
		f.Next = "migrate to hybrid"
	case target == Gossip && slices.Contains(known.credentialsRemovedClouds, c.Cloud):
		f.Code, f.KopsAccepts, f.Path = CodeWorkersStripped, true, "spec.api.loadBalancer"
		f.Why = fmt.Sprintf("kOps %s removes the workers' cloud credentials on %s, and without a load balancer they still need them to find the API", r, c.Cloud)
		f.Next = "add spec.api.loadBalancer and migrate to hybrid"
	default:
		return nil
	}
	return []Refusal{f}
}

func (c *Cluster) supportedDNSModes(r kops.Release) []DNSMode {
	return slices.DeleteFunc(DNSModes(), func(t DNSMode) bool { return !Supports(c.Cloud, t, r) })
}

// nameRefusals checks that the cluster's name allows the DNS mode. None allows any name.
func (c *Cluster) nameRefusals(target DNSMode) []Refusal {
	f := Refusal{Path: "metadata.name"}
	isGossip := IsGossipName(c.Name)
	switch {
	case target == None:
		return nil
	case (target == Gossip || target == Hybrid) && !isGossip:
		f.Code = CodeNameNotGossip
		f.Why = fmt.Sprintf("gossip needs a cluster name that ends in %s, and %q does not", gossipSuffix, c.Name)
		f.Next = "migrate to None, since a cluster cannot be renamed"
	case (target == Public || target == Private) && isGossip:
		f.Code = CodeNameIsGossip
		f.Why = fmt.Sprintf("kOps never publishes names that end in %s to hosted DNS", gossipSuffix)
		f.Next = "migrate to None, since a cluster cannot be renamed"
	case !strings.Contains(c.Name, "."):
		f.Code = CodeNameWithoutDot
		f.Why = fmt.Sprintf("name %q has no dot, which kOps allows with DNS type None only", c.Name)
		f.Next = "migrate to None, since a cluster cannot be renamed"
	default:
		return nil
	}
	return []Refusal{f}
}

// gossipFieldRefusals checks for the gossip fields, which kOps 1.37 refuses in any DNS mode, even as empty objects.
func (c *Cluster) gossipFieldRefusals(r kops.Release) []Refusal {
	if r.Has(kops.Gossip) {
		return nil
	}
	var all []Refusal
	for _, field := range []struct {
		path string
		set  bool
	}{
		{"spec.gossipConfig", c.Gossip != nil},
		{"spec.dnsControllerGossipConfig", c.DNSControllerGossip != nil},
	} {
		if field.set {
			all = append(all, Refusal{
				Code: CodeGossipFields,
				Path: field.path,
				Why:  fmt.Sprintf("kOps %s refuses this field, even if it is empty", r),
				Next: "delete it once no node uses gossip",
			})
		}
	}
	return all
}

// implicitAPIAddressClouds are the clouds on which workers of a cluster with DNS type None get addresses of the API although the spec
// asks for no load balancer: kOps always makes one on Hetzner, and on OpenStack names the control plane's own ports.
var implicitAPIAddressClouds = []Cloud{Hetzner, OpenStack}

// loadBalancerRefusals checks that the API's load balancer can carry the nodes' traffic.
func (c *Cluster) loadBalancerRefusals(target DNSMode, r kops.Release) []Refusal {
	lb := c.API.LoadBalancer
	forNodes := target == None || target == Hybrid
	if lb == nil {
		if !forNodes || target == None && (c.AddressesForWorkers() || c.WorkersHaveBoothook()) {
			return nil
		}
		return []Refusal{{
			Code:        CodeNoLoadBalancer,
			KopsAccepts: true,
			Path:        "spec.api.loadBalancer",
			Why:         "without a load balancer kOps gives workers no address of the API",
			Next:        "add spec.api.loadBalancer, on AWS with class Network, and verify that workers can reach the API through it",
		}}
	}
	if c.Cloud != AWS {
		return nil
	}
	var all []Refusal
	network := forNodes || !r.Has(kops.ClassicLoadBalancer)
	if network && lb.Class != LoadBalancerNetwork {
		f := Refusal{
			Code:        CodeLoadBalancerClass,
			KopsAccepts: target == Hybrid,
			Path:        "spec.api.loadBalancer.class",
			Why:         "workers cannot join through a Classic Load Balancer",
			Next:        "use muster migrate, which creates an NLB and keeps the Classic Load Balancer in service until its last step",
		}
		if lb.Class == "" {
			f.Why = "a missing class means Classic, and " + f.Why
		}
		all = append(all, f)
	}
	if forNodes && lb.EndsTLS {
		all = append(all, Refusal{
			Code:        CodeEndsTLS,
			KopsAccepts: true,
			Path:        "spec.api.loadBalancer.sslCertificate",
			Why:         "the load balancer terminates TLS on port 443 with a certificate that kubelets reject, so workers cannot join through it",
			Next:        "remove sslCertificate and sslPolicy, update the cluster with kOps, and export the kubeconfig again, since kubectl and CI then get the cluster's own certificate",
			Unset:       []string{"spec.api.loadBalancer.sslCertificate", "spec.api.loadBalancer.sslPolicy"},
		})
	}
	if (network || lb.Class == LoadBalancerNetwork) && lb.Type == LoadBalancerInternal && lb.UseForInternalAPI {
		all = append(all, Refusal{
			Code:  CodeInternalLoop,
			Path:  "spec.api.loadBalancer.useForInternalApi",
			Why:   "kOps refuses useForInternalApi with an internal network load balancer, which cannot send a node's traffic back to the same node",
			Next:  "remove useForInternalApi",
			Unset: []string{"spec.api.loadBalancer.useForInternalAPI"},
		})
	}
	return all
}

// dnsProviderRefusals returns why spec.externalDns.provider rules out the target DNS mode; nil if it does not.
func (c *Cluster) dnsProviderRefusals(target DNSMode) []Refusal {
	if c.ExternalDNSProvider != "external-dns" || target == Public || target == Private {
		return nil
	}
	return []Refusal{{
		Code: CodeExternalDNS,
		Path: "spec.externalDns.provider",
		Why:  "external-dns needs hosted DNS, so kOps refuses it here",
		Next: "remove the provider, or set it to dns-controller",
	}}
}

// groupRefusals returns why instance groups with the role APIServer rule out the target DNS mode, if any do.
func (c *Cluster) groupRefusals(target DNSMode) []Refusal {
	var all []Refusal
	for _, g := range c.GroupsOf(RoleAPIServer) {
		f := Refusal{Path: "instance group " + strconv.Quote(g.Name) + ": spec.role"}
		switch {
		case c.Cloud != AWS && c.Cloud != GCE:
			f.Code = CodeAPIServerCloud
			f.Why = fmt.Sprintf("kOps supports the role APIServer only on aws and gce, not on %q", string(c.Cloud))
			f.Next = "delete the instance group"
		case target == None:
			f.Code = CodeAPIServerRole
			f.Why = "kOps refuses role APIServer with DNS type None"
			f.Next = "add control-plane capacity and delete the instance group before the change"
		default:
			continue
		}
		all = append(all, f)
	}
	return all
}

// dnsSubdomain matches what Kubernetes accepts as the name of most objects. Unlike DNS, it does not limit the length of a label.
var dnsSubdomain = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)

// workerGroupNameRefusals returns a refusal for each group whose workers would not get their configuration. Without gossip they ask
// kops-controller for it, which validates the group's name (v1.36.2:cmd/kops-controller/pkg/server/node_config.go:50).
func (c *Cluster) workerGroupNameRefusals(target DNSMode) []Refusal {
	if target != None && target != Hybrid {
		return nil
	}
	var all []Refusal
	for _, g := range c.GroupsOf(RoleNode) {
		if !dnsSubdomain.MatchString(g.Name) {
			all = append(all, Refusal{
				Code:        CodeWorkerGroupName,
				KopsAccepts: true,
				Path:        "instance group " + strconv.Quote(g.Name) + ": metadata.name",
				Why:         "without gossip, kops-controller rejects workers whose instance group does not have a valid DNS name",
				Next:        "create a new instance group whose name has only lower-case letters, digits and hyphens, move the pods there, and delete this group, since it cannot be renamed",
			})
		}
	}
	return all
}
