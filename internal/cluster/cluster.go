package cluster

import (
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster/cloudinit"
)

// Cloud is a cloud provider by the name that kOps gives it.
type Cloud string

// The clouds of kOps.
const (
	AWS          Cloud = "aws"
	Azure        Cloud = "azure"
	DigitalOcean Cloud = "digitalocean"
	GCE          Cloud = "gce"
	Hetzner      Cloud = "hetzner"
	Linode       Cloud = "linode"
	Metal        Cloud = "metal"
	OpenStack    Cloud = "openstack"
	Scaleway     Cloud = "scaleway"
)

// DNSType is spec.topology.dns.type. The empty value means that the spec does
// not say, which kOps reads as [DNSPublic].
type DNSType string

// The DNS types of kOps.
const (
	DNSPublic  DNSType = "Public"
	DNSPrivate DNSType = "Private"
	DNSNone    DNSType = "None"
)

// Role is what the nodes of an instance group are for.
type Role string

// The roles of kOps. The older spelling Master reads as RoleControlPlane.
const (
	RoleControlPlane Role = "ControlPlane"
	RoleNode         Role = "Node"
	RoleAPIServer    Role = "APIServer"
	RoleBastion      Role = "Bastion"
)

// Cluster is the part of a kOps cluster that decides how its nodes find the
// API. It comes from [Parse]; changes must keep the invariants of the package comment.
type Cluster struct {
	// Name is the cluster's name, a lower-case DNS name without a trailing dot.
	Name  string
	Cloud Cloud

	// KubernetesVersion is the text of the spec, with or without a leading v,
	// or empty.
	KubernetesVersion string

	DNSType DNSType
	API     API

	// NetworkCIDRs are the cluster's own networks, spec.networkCIDR first.
	// Empty when the spec leaves the choice to the cloud, as it does on GCE.
	NetworkCIDRs []netip.Prefix

	// NonMasqueradeCIDR is the pods' and services' network; the zero prefix
	// when the spec does not say.
	NonMasqueradeCIDR netip.Prefix

	Subnets []Subnet

	// Networking is the key of spec.networking that selects the provider, in lower case, such as cilium.
	Networking string

	// VPCPodNetwork names the CNI if it gives pods the addresses of their node's network interfaces; empty otherwise.
	VPCPodNetwork string

	// Terraform is true when the spec has spec.target.terraform.
	Terraform bool

	// HasSysctls means that the cluster has spec.sysctlParameters. SetsInotifyWatches means that those or an instance group's have
	// fs.inotify.max_user_watches.
	HasSysctls, SetsInotifyWatches bool

	// StartupScript is spec.cloudConfig.gceUseStartupScript.
	StartupScript bool

	// ExternalDNSProvider is spec.externalDns.provider; empty means kOps's own
	// dns-controller.
	ExternalDNSProvider string

	// Gossip and DNSControllerGossip are spec.gossipConfig and
	// spec.dnsControllerGossipConfig. Nil means absent; an empty object in the
	// spec is not nil, because kOps 1.37 refuses even that.
	Gossip              *GossipConfig
	DNSControllerGossip *GossipConfig

	Groups []Group

	// Place is the cluster's project, subscription or resource group.
	Place Place

	// Generation is metadata.generation, which kOps raises with each change of the spec; empty means 0.
	Generation string

	// Line is where the Cluster document gives its name.
	Line int

	// Unknown lists, in manifest order, the fields that no kOps release has (kOps ignores them) and those whose values
	// kOps cannot parse.
	Unknown []UnknownField
}

// Place locates a cluster on the clouds that need it. A field is empty if the spec omits it.
type Place struct {
	Project       string // spec.project, of Google's cloud
	Subscription  string // spec.cloudConfig.azure.subscriptionId
	ResourceGroup string // spec.cloudConfig.azure.resourceGroupName
	Unverified    bool   // spec.cloudConfig.openstack.insecureSkipVerify
	Octavia       bool   // spec.cloudConfig.openstack.loadbalancer is set
}

// API says how the API server is reached from outside.
type API struct {
	// LoadBalancer is nil when the spec asks for none.
	LoadBalancer *LoadBalancer

	// DNS is true when spec.api.dns is present, even if empty.
	DNS bool

	// PublicName is spec.masterPublicName, or empty. On nodes with an API
	// server kOps maps it to 127.0.0.1.
	PublicName string

	// AdditionalSANs is spec.additionalSans: more names in the API server's certificate.
	AdditionalSANs []string

	// Access are the networks that may reach the API. An AWS prefix list
	// ("pl-...") stands in AccessLists instead.
	Access      []netip.Prefix
	AccessLists []string
}

// LoadBalancer is spec.api.loadBalancer.
type LoadBalancer struct {
	// Type is empty when the spec does not say.
	Type LoadBalancerType

	// Class matters on AWS only. Empty means Classic there: kOps writes Network
	// into new specs, but reads a missing class as the old default.
	Class LoadBalancerClass

	// UseForInternalAPI makes api.internal resolve to the load balancer where
	// DNS is hosted.
	UseForInternalAPI bool

	// EndsTLS is true when spec.api.loadBalancer.sslCertificate is set. Port 443, which nodes use, then terminates TLS
	// with that certificate, and only 8443 passes TLS through.
	EndsTLS bool

	// AccessLog is nil unless spec.api.loadBalancer.accessLog is present.
	AccessLog *AccessLog
}

// AccessLog is spec.api.loadBalancer.accessLog.
type AccessLog struct {
	Interval     int    `json:"interval,omitempty"`
	Bucket       string `json:"bucket,omitempty"`
	BucketPrefix string `json:"bucketPrefix,omitempty"`
}

// LoadBalancerType says from where a load balancer can be reached.
type LoadBalancerType string

// The load balancer types of kOps.
const (
	LoadBalancerPublic   LoadBalancerType = "Public"
	LoadBalancerInternal LoadBalancerType = "Internal"
)

// LoadBalancerClass is the kind of an AWS load balancer.
type LoadBalancerClass string

// The load balancer classes of kOps.
const (
	LoadBalancerClassic LoadBalancerClass = "Classic"
	LoadBalancerNetwork LoadBalancerClass = "Network"
)

// Subnet is one of spec.subnets.
type Subnet struct {
	Name string
	// CIDR is the zero prefix when the spec does not say.
	CIDR netip.Prefix
	Zone string
	// Type is Public, Private, Utility or DualStack, as the spec spells it.
	Type string
	Line int
}

// GossipConfig is spec.gossipConfig or spec.dnsControllerGossipConfig. kOps
// checks none of it, so [Parse] does.
type GossipConfig struct {
	// Protocol is empty when the spec omits it. The default is mesh for the primary gossip mesh and memberlist for the
	// secondary.
	Protocol GossipProtocol

	// ProtocolEmpty is true when the spec sets the protocol to "", which overrides the default.
	ProtocolEmpty bool

	// Listen is the zero value when the spec does not say. An address without a
	// host (":3999") is read as [::], any address of the machine.
	Listen netip.AddrPort

	// Seed is the first peer of dns-controller, or the zero value. Port 0 means
	// that the spec names no port and the listening port is meant.
	Seed netip.AddrPort

	// Secret is the password of the gossip mesh; [Secret.Set] reports whether there is one.
	Secret Secret

	// Secondary configures the secondary gossip mesh, or is nil. kOps reads only one level, so Secondary.Secondary is
	// always nil.
	Secondary *GossipConfig
}

// GossipProtocol is the wire protocol of a gossip mesh.
type GossipProtocol string

// The gossip protocols of kOps.
const (
	ProtocolMesh       GossipProtocol = "mesh"
	ProtocolMemberlist GossipProtocol = "memberlist"
)

// Group is an instance group.
type Group struct {
	// Name is a lower-case DNS name, unique in the cluster.
	Name string
	Role Role

	// MinSize and MaxSize count nodes, 0 <= MinSize <= MaxSize. What the spec
	// leaves out is filled in as kOps does: 1 for control plane and bastions, 2
	// for other roles. A filled-in bound gives way to one that is written.
	MinSize int
	MaxSize int

	// Subnets are names from the cluster's Subnets.
	Subnets []string

	// NoPublicIP is true when spec.associatePublicIp is false.
	NoPublicIP bool

	// ClassicBalancers are the Classic Load Balancers in spec.externalLoadBalancers.
	ClassicBalancers []string

	// Profile is spec.iam.profile: an instance profile whose role kOps neither makes nor changes.
	Profile string

	// RollingUpdate is spec.rollingUpdate, with the cluster's for the fields that it leaves out.
	RollingUpdate RollingUpdate

	// Karpenter is true when spec.manager says that Karpenter launches the nodes, and no Auto Scaling group.
	Karpenter bool

	// SuspendProcesses is spec.suspendProcesses, which every update applies to the Auto Scaling group.
	SuspendProcesses []string
	// ExternalLoadBalancers is true when spec.externalLoadBalancers has an entry.
	ExternalLoadBalancers bool

	// Listed is true when spec.additionalUserData has the [Boothook].
	Listed bool

	// Image is spec.image, and MachineType spec.machineType; empty if kOps chooses.
	Image, MachineType string
	// Hosts is what cloud-config in spec.additionalUserData has cloud-init do to /etc/hosts; unknown if it is silent.
	Hosts cloudinit.Hosts
	// PreservesHosts is true when spec.additionalUserData has a boothook that keeps the hosts block across reboots.
	PreservesHosts bool

	// Generation is metadata.generation, as of a Cluster.
	Generation string

	// Line is where the InstanceGroup document gives its name.
	Line int
}

// RollingUpdate is how the nodes of an instance group are replaced.
type RollingUpdate struct {
	// MaxSurge and MaxUnavailable are numbers or percentages as they are written; empty if they are left out.
	MaxSurge, MaxUnavailable string
	// Manual is true if drainAndTerminate is false.
	Manual bool
}

// Size is the number of nodes that a rehearsal starts for the group and that a plan from a manifest assumes. It is
// MinSize, but 1 for a group that an autoscaler or a nightly shutdown scales to 0. A control-plane group runs an etcd
// member, so it always has a node.
func (g Group) Size() int {
	if g.Role == RoleControlPlane {
		return max(g.MinSize, 1)
	}
	return max(g.MinSize, min(1, g.MaxSize))
}

// GroupsOf returns the groups with the given role, in the order of the file.
func (c *Cluster) GroupsOf(role Role) []Group {
	var groups []Group
	for _, g := range c.Groups {
		if g.Role == role {
			groups = append(groups, g)
		}
	}
	return groups
}

// Size is the number of nodes that a rehearsal starts for all groups with the
// given role.
func (c *Cluster) Size(role Role) int {
	n := 0
	for _, g := range c.GroupsOf(role) {
		n += g.Size()
	}
	return n
}
