package lab

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/identity"
)

// The lab's ports. The API's is not 443, so that the lab needs no privileges; everything else is as on a real node.
const (
	APIPort      = 6443
	balancerPort = 6444 // muster-agent's local balancer
)

// Node is one machine of the lab.
type Node struct {
	Name  string
	Group string
	Role  identity.Role
	Addr  netip.Addr
	Held  netip.Addr `json:",omitzero"` // the floating IP, which outlives a control-plane node; zero without [Config.FloatingIPs]
}

// Layout is the nodes of a lab: those of the spec, each with an address.
type Layout struct {
	Cluster      *cluster.Cluster
	Nodes        []Node     // control plane first, in the order of the spec
	LoadBalancer netip.Addr // the zero Addr if the spec has none
	Network      netip.Prefix
	etcd         netip.Addr // of real API servers
	nextFree     netip.Addr // the next free address
}

// maxNodes is the most nodes of a role in a lab: each role has a /24 network.
const maxNodes = 250

// CheckSpec returns a [*UsageError] if no lab can be made of a spec. It starts nothing.
func CheckSpec(c *cluster.Cluster) error {
	_, err := NewLayout(c, netip.PrefixFrom(netip.IPv4Unspecified(), 16))
	return err
}

// NewLayout assigns the nodes of a spec addresses in a /16 network. Groups have minSize nodes; bastions take no part
// in discovery and are left out.
func NewLayout(c *cluster.Cluster, network netip.Prefix) (Layout, error) {
	l := Layout{Cluster: c, Network: network}
	host := func(third, fourth int) netip.Addr {
		b := network.Addr().As4()
		binary.BigEndian.PutUint16(b[2:], uint16(third)<<8|uint16(fourth))
		return netip.AddrFrom4(b)
	}
	roles := map[cluster.Role]identity.Role{
		cluster.RoleControlPlane: identity.ControlPlane,
		cluster.RoleNode:         identity.Worker,
	}
	for third, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleNode} {
		if n := c.Size(role); n > maxNodes {
			return Layout{}, &UsageError{fmt.Errorf("cluster %s has %d nodes of role %s, and a lab runs at most %d; lower minSize or remove instance groups in the manifest", c.Name, n, role, maxNodes)}
		}
		count := 0
		for _, g := range c.Groups {
			if g.Role != role {
				continue
			}
			for i := range g.Size() {
				count++
				name := strings.Trim(strings.ToLower(strings.ReplaceAll(g.Name, "_", "-")), "-.") // unlike a group, a Node needs a DNS name
				if g.Size() > 1 {
					name = fmt.Sprintf("%s-%d", name, i+1)
				}
				if slices.ContainsFunc(l.Nodes, func(n Node) bool { return n.Name == name }) {
					return Layout{}, &UsageError{fmt.Errorf("cluster %s: two nodes of the lab would be named %q; rename instance group %q", c.Name, name, g.Name)}
				}
				l.Nodes = append(l.Nodes, Node{Name: name, Group: g.Name, Role: roles[role], Addr: host(third+1, count)})
			}
		}
		if count == 0 {
			return Layout{}, &UsageError{fmt.Errorf("cluster %s: no instance group with role %s can have a node; a lab needs one with maxSize 1 or more", c.Name, role)}
		}
	}
	if c.API.LoadBalancer != nil {
		l.LoadBalancer = host(3, 1)
	}
	l.etcd = host(3, 2)
	l.nextFree = host(4, 1)
	return l, nil
}

// ControlPlane returns the control-plane nodes.
func (l Layout) ControlPlane() []Node { return l.withRole(identity.ControlPlane) }

// Workers returns the workers.
func (l Layout) Workers() []Node { return l.withRole(identity.Worker) }

func (l Layout) withRole(role identity.Role) []Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n Node) bool { return n.Role != role })
}

// Groups returns the names of the groups with nodes of a role, in order.
func (l Layout) Groups(role identity.Role) (groups []string) {
	for _, n := range l.withRole(role) {
		if !slices.Contains(groups, n.Group) {
			groups = append(groups, n.Group)
		}
	}
	return groups
}

func (l Layout) controlPlaneAddrs(port uint16) []netip.AddrPort {
	return lists.Map(l.ControlPlane(), func(n Node) netip.AddrPort { return netip.AddrPortFrom(n.Addr, port) })
}

// balancerAddrs returns the load balancer's address for a port; empty without one.
func (l Layout) balancerAddrs(port uint16) []netip.AddrPort {
	if !l.LoadBalancer.IsValid() {
		return nil
	}
	return []netip.AddrPort{netip.AddrPortFrom(l.LoadBalancer, port)}
}

// Component is a kind of process on a node.
type Component string

// The components of a lab. Their names are keys in the JSON of muster lab status; [Component.Display] is for messages.
// Kubelet represents everything on a worker that calls the API; APIServer is the small built-in one, and KubeAPIServer
// the real one.
const (
	Peer           Component = "muster-peer"
	Agent          Component = "muster-agent"
	Kubelet        Component = "kubelet stand-in"
	APIServer      Component = "API server (built in)"
	LoadBalancer   Component = "load balancer"
	UnknownProcess Component = "unknown program" // not started by the lab

	KubeAPIServer Component = "kube-apiserver"
)

// Display returns the name of the process as messages write it.
func (p Component) Display() string {
	switch p {
	case Kubelet:
		return "fake kubelet"
	case APIServer:
		return "fake API server"
	case UnknownProcess:
		return "unknown process"
	}
	return string(p)
}

// services returns the api.internal and kops-controller.internal entries in the configuration of daemon p on node n.
func (l Layout) services(n Node, p Component, discovery bool) []config.Service {
	api := config.Service{Name: "api.internal"}
	// In a kOps cluster kops-controller.internal is the worker-facing service; in the lab Muster's own is behind it.
	controller := config.Service{
		Name:       "kops-controller.internal",
		Check:      "/healthz",
		ServerName: "muster.internal." + l.Cluster.Name,
	}
	if n.Role == identity.ControlPlane {
		api.Publish = config.AddrPort{AddrPort: netip.AddrPortFrom(n.Addr, APIPort)}
		if discovery {
			controller.Publish = config.AddrPort{AddrPort: netip.AddrPortFrom(n.Addr, config.DiscoveryPort)}
		}
	}
	if p == Agent {
		api.LoadBalancer, api.Addresses = l.balancerAddrs(APIPort), l.bootAddrs(APIPort)
		controller.LoadBalancer, controller.Addresses = l.balancerAddrs(config.DiscoveryPort), l.bootAddrs(config.DiscoveryPort)
	}
	return []config.Service{api, controller}
}
