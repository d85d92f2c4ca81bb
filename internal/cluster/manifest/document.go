package manifest

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

const apiVersion = "kops.k8s.io/v1alpha2"

// empty is written as {}.
type empty struct{}

type metadata struct {
	Labels map[string]string `yaml:"labels,omitempty"`
	Name   string            `yaml:"name"`
}

// clusterDoc and its parts have their fields in the order in which kOps writes them.
type clusterDoc struct {
	APIVersion string      `yaml:"apiVersion"`
	Kind       string      `yaml:"kind"`
	Metadata   metadata    `yaml:"metadata"`
	Spec       clusterSpec `yaml:"spec"`
}

type clusterSpec struct {
	API                 api             `yaml:"api"`
	Authorization       map[string]any  `yaml:"authorization"`
	Channel             string          `yaml:"channel"`
	CloudProvider       cluster.Cloud   `yaml:"cloudProvider"`
	ConfigBase          string          `yaml:"configBase"`
	EtcdClusters        []etcdCluster   `yaml:"etcdClusters"`
	IAM                 iam             `yaml:"iam"`
	Kubelet             kubelet         `yaml:"kubelet"`
	KubernetesAPIAccess []string        `yaml:"kubernetesApiAccess"`
	KubernetesVersion   string          `yaml:"kubernetesVersion"`
	NetworkCIDR         string          `yaml:"networkCIDR,omitempty"`
	Networking          networking      `yaml:"networking"`
	NonMasqueradeCIDR   string          `yaml:"nonMasqueradeCIDR"`
	Project             string          `yaml:"project,omitempty"`
	SSHAccess           []string        `yaml:"sshAccess"`
	Subnets             []clusterSubnet `yaml:"subnets"`
	Topology            topology        `yaml:"topology"`
}

type api struct {
	LoadBalancer *loadBalancer `yaml:"loadBalancer,omitempty"`
}

type loadBalancer struct {
	Class cluster.LoadBalancerClass `yaml:"class,omitempty"`
	Type  cluster.LoadBalancerType  `yaml:"type"`
}

type etcdCluster struct {
	EtcdMembers []etcdMember `yaml:"etcdMembers"`
	Name        string       `yaml:"name"`
}

type etcdMember struct {
	EncryptedVolume bool   `yaml:"encryptedVolume,omitempty"`
	InstanceGroup   string `yaml:"instanceGroup"`
	Name            string `yaml:"name"`
}

type iam struct {
	AllowContainerRegistry bool `yaml:"allowContainerRegistry"`
	Legacy                 bool `yaml:"legacy"`
}

type kubelet struct {
	AnonymousAuth bool `yaml:"anonymousAuth"`
}

type networking struct {
	Cilium empty `yaml:"cilium"`
}

type clusterSubnet struct {
	CIDR   string `yaml:"cidr,omitempty"`
	Name   string `yaml:"name"`
	Region string `yaml:"region,omitempty"`
	Type   string `yaml:"type"`
	Zone   string `yaml:"zone,omitempty"`
}

type topology struct {
	DNS dns `yaml:"dns"`
}

type dns struct {
	Type cluster.DNSType `yaml:"type"`
}

type groupDoc struct {
	APIVersion string    `yaml:"apiVersion"`
	Kind       string    `yaml:"kind"`
	Metadata   metadata  `yaml:"metadata"`
	Spec       groupSpec `yaml:"spec"`
}

type groupSpec struct {
	Image       string   `yaml:"image,omitempty"`
	MachineType string   `yaml:"machineType,omitempty"`
	MaxSize     int      `yaml:"maxSize"`
	MinSize     int      `yaml:"minSize"`
	Role        string   `yaml:"role"`
	Subnets     []string `yaml:"subnets"`
	Zones       []string `yaml:"zones,omitempty"`
}

func (c Config) buildClusterDoc(controlPlane []groupDoc) clusterDoc {
	spec := clusterSpec{
		API:                 api{&loadBalancer{Type: c.LoadBalancer}},
		Authorization:       map[string]any{"rbac": empty{}},
		Channel:             "stable",
		CloudProvider:       c.Cloud,
		ConfigBase:          strings.TrimSuffix(c.StateStore, "/") + "/" + c.Name,
		IAM:                 iam{AllowContainerRegistry: true},
		KubernetesAPIAccess: lists.Map(c.Access, netip.Prefix.String),
		KubernetesVersion:   c.KubernetesVersion,
		NonMasqueradeCIDR:   "100.64.0.0/10",
		SSHAccess:           lists.Map(c.Access, netip.Prefix.String),
		Subnets:             c.subnets(),
		Topology:            topology{dns{cluster.DNSNone}},
	}
	switch c.Cloud {
	case cluster.AWS:
		// Only a network load balancer carries the port at which workers get their configuration.
		spec.API.LoadBalancer.Class = cluster.LoadBalancerNetwork
	case cluster.GCE:
		spec.Project = c.Project
	case cluster.Metal:
		spec.API.LoadBalancer = nil
	}
	if c.hasSubnetCIDRs() {
		spec.NetworkCIDR = c.Network.String()
	}
	for _, name := range []string{"main", "events"} {
		e := etcdCluster{Name: name}
		for i, g := range controlPlane {
			e.EtcdMembers = append(e.EtcdMembers, etcdMember{
				EncryptedVolume: c.Cloud == cluster.AWS, InstanceGroup: g.Metadata.Name, Name: string(rune('a' + i)),
			})
		}
		spec.EtcdClusters = append(spec.EtcdClusters, e)
	}
	return clusterDoc{apiVersion, "Cluster", metadata{Name: c.Name}, spec}
}

// subnets returns the nodes' subnets, followed by the utility subnets.
func (c Config) subnets() []clusterSubnet {
	kind := "Public"
	// On OpenStack public subnets need the name of an external network, which is not known here.
	if c.LoadBalancer == cluster.LoadBalancerInternal || c.Cloud == cluster.OpenStack {
		kind = "Private"
	}
	var list, utility []clusterSubnet
	for i, zone := range c.Zones {
		s := clusterSubnet{Name: c.subnetOf(zone), Region: c.region(zone), Type: kind, Zone: zone}
		if c.Cloud == cluster.AWS {
			s.Region = "" // the zone implies it
		}
		if c.spansZones() {
			s.Zone = ""
		}
		u := s
		u.Name, u.Type = "utility-"+s.Name, "Utility"
		if c.hasSubnetCIDRs() {
			s.CIDR = nthSubnet(c.Network, i).String()
			u.CIDR = nthSubnet(nthSubnet(c.Network, maxSubnets-1), i).String()
		}
		list = append(list, s)
		if c.hasUtilitySubnets() {
			utility = append(utility, u)
		}
		if c.spansZones() {
			break
		}
	}
	return append(list, utility...)
}

// spansZones reports whether a subnet of the cloud spans its region.
func (c Config) spansZones() bool { return c.Cloud == cluster.GCE || c.Cloud == cluster.Azure }

// subnetOf returns the name of the subnet that the nodes of a zone are in.
func (c Config) subnetOf(zone string) string {
	if c.spansZones() {
		return c.region(zone)
	}
	return zone
}

// controlPlaneGroups returns an instance group for each control-plane node, round-robin over the zones.
func (c Config) controlPlaneGroups() []groupDoc {
	var groups []groupDoc
	for i := range c.ControlPlaneCount {
		zone := c.Zones[i%len(c.Zones)]
		name := "control-plane-" + zone
		if c.ControlPlaneCount > len(c.Zones) {
			name = fmt.Sprintf("%s-%d", name, i/len(c.Zones)+1)
		}
		// Master is how kOps writes the role.
		groups = append(groups, c.buildGroupDoc(name, "Master", c.ControlPlaneSize, zone, 1))
	}
	return groups
}

// workerGroups returns an instance group for each zone that gets a worker.
func (c Config) workerGroups() []groupDoc {
	var groups []groupDoc
	for i, zone := range c.Zones {
		n := c.NodeCount / len(c.Zones)
		if i < c.NodeCount%len(c.Zones) {
			n++
		}
		if n > 0 {
			groups = append(groups, c.buildGroupDoc("nodes-"+zone, "Node", c.NodeSize, zone, n))
		}
	}
	return groups
}

func (c Config) buildGroupDoc(name, role, machineType, zone string, nodeCount int) groupDoc {
	g := groupDoc{APIVersion: apiVersion, Kind: "InstanceGroup", Metadata: metadata{Labels: map[string]string{"kops.k8s.io/cluster": c.Name}, Name: name}}
	g.Spec = groupSpec{Image: c.Image, MachineType: machineType, MaxSize: nodeCount, MinSize: nodeCount, Role: role, Subnets: []string{c.subnetOf(zone)}}
	if c.spansZones() {
		g.Spec.Zones = []string{zone}
	}
	return g
}
