// Package describe summarizes a cluster from its spec, its state store and its cloud.
//
// It reads nothing itself, and lists as unknown what was not observed. It does not plan
// changes or evaluate the cluster; packages plan and audit do.
//
// Invariants: the package is pure, and a description contains no secret.
package describe

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Facts are the input of [Describe]. Only Spec is required.
type Facts struct {
	Spec *cluster.Cluster
	// KopsVersion is kops-version.txt of the state store; empty if there is none.
	KopsVersion string
	// Permissions is what the spec says about permissions.
	Permissions iam.Spec
	// Seen is the cloud's state; nil if it could not be observed, and ObserveError has the reason.
	Seen         *cloud.Observation
	ObserveError string
	// NodeConfigs are the node configurations in the state store, by group. A missing
	// one was not read.
	NodeConfigs map[string]NodeConfig
	// Verdicts are the audit's on whether nodes join.
	Verdicts []audit.Group
	// Gaps is what else could not be read.
	Gaps []cloud.Gap
}

// NodeConfig holds what matters of a group's nodeupconfig.yaml.
type NodeConfig struct {
	Gossip bool   // usesLegacyGossip
	Hash   string // of the file, as a boot configuration pins it
}

// Description is the summary of a cluster.
type Description struct {
	Name          string         `json:"name"`
	Cloud         cluster.Cloud  `json:"cloud"`
	DNSMode       string         `json:"topology"` // or unknown
	DecidedBy     string         `json:"decidedBy"`
	KopsVersion   string         `json:"kopsVersion"` // or unknown
	Deadline      string         `json:"deadline,omitempty"`
	Groups        []Group        `json:"groups"`
	LoadBalancers []LoadBalancer `json:"loadBalancers"`
	Permissions   []Permission   `json:"permissions"`
	Attention     []string       `json:"attention"`
	Unknown       []cloud.Gap    `json:"unknown"`
	Calls         []cloud.Call   `json:"calls,omitempty"`
}

// Group is the summary of an instance group.
type Group struct {
	Name        string         `json:"name"`
	Role        cluster.Role   `json:"role"`
	BootPath    cloud.BootPath `json:"bootPath"`
	Leads       string         `json:"leads"`     // description of where the boot path leads
	Addresses   []string       `json:"addresses"` // of the servers contacted at boot
	Servers     []string       `json:"servers"`   // their URLs
	Generations Generations    `json:"generations"`
	OldPaths    []string       `json:"oldBootPaths,omitempty"` // boot paths of old instances where they differ
	Instances   int            `json:"instances"`
	Desired     int            `json:"desired"`
	Detached    int            `json:"detached,omitempty"`
	Template    string         `json:"templateVersion,omitempty"`
	KopsVersion string         `json:"kopsVersion,omitempty"` // of the template
	Credentials []string       `json:"credentials,omitempty"` // names of variables with secrets

	warning string // about its boot path, although a node may still join; empty if there is none
}

// Generations counts instances by [cloud.Generation].
type Generations struct {
	New     int `json:"new"`
	Old     int `json:"old"`
	Unknown int `json:"unknown"`
}

// LoadBalancer is the summary of a load balancer.
type LoadBalancer struct {
	Name      string     `json:"name"`
	Class     string     `json:"class"`
	Scheme    string     `json:"scheme"`
	Addresses []string   `json:"addresses"`
	Listeners []Listener `json:"listeners"`
	// Aside is true if kOps does not manage it as the API's load balancer, and points no node at it.
	Aside bool `json:"aside,omitempty"`
}

// Listener is the summary of a listener. Targets is -1 if their health is not known.
type Listener struct {
	Port int `json:"port"`
	// TerminatesTLS is true if the listener serves its own certificate, which nodes reject.
	TerminatesTLS bool   `json:"endsTLS,omitempty"`
	What          string `json:"what"`
	Check         string `json:"check"`
	Healthy       int    `json:"healthy"`
	Targets       int    `json:"targets"`
}

// ownServer is the address of the API's names in /etc/hosts of nodes with an API server.
const ownServer = "127.0.0.1"

// unknown is the value of text fields that could not be determined.
const unknown = "unknown"

// Describe summarizes a cluster.
func Describe(f Facts) *Description {
	d := &Description{
		Name:          f.Spec.Name,
		Cloud:         f.Spec.Cloud,
		KopsVersion:   cmp.Or(f.KopsVersion, unknown),
		Groups:        []Group{},
		LoadBalancers: []LoadBalancer{},
		Permissions:   []Permission{},
		Attention:     []string{},
		Unknown:       []cloud.Gap{},
	}
	decision := determineDNSMode(f)
	d.DNSMode, d.DecidedBy = decision.dnsMode, decision.why
	d.Deadline = deadlineText(f.Spec)
	d.Unknown = append(d.Unknown, f.Gaps...)
	if f.KopsVersion == "" {
		d.Unknown = append(d.Unknown, cloud.Gap{What: "kOps version", Why: "the state store has no kops-version.txt; no kOps has updated the cluster yet"})
	}
	if f.Seen == nil {
		d.Unknown = append(d.Unknown, cloud.Gap{What: "cloud", Why: cmp.Or(f.ObserveError, "it was not read")})
		for _, g := range f.Spec.Groups {
			d.Groups = append(d.Groups, summarizeUnobservedGroup(g))
		}
		return d
	}
	for _, g := range f.Seen.Groups {
		d.Groups = append(d.Groups, summarizeGroup(g, f, decision))
	}
	d.addMissingGroups(f)
	for _, lb := range f.Seen.LoadBalancers {
		d.LoadBalancers = append(d.LoadBalancers, summarizeBalancer(f.Spec.Cloud, lb))
	}
	for _, r := range f.Seen.Roles {
		d.Permissions = append(d.Permissions, summarizeRole(r, f, decision))
	}
	d.Unknown = append(d.Unknown, f.Seen.Gaps...)
	d.setAttention(f)
	return d
}

// summarizeUnobservedGroup returns the summary of a group that is known only from the spec.
func summarizeUnobservedGroup(g cluster.Group) Group {
	return Group{Name: g.Name, Role: g.Role, BootPath: cloud.BootUnknown, Leads: "not found in the cloud, or not read", Addresses: []string{}, Servers: []string{}, Desired: g.MinSize}
}

// addMissingGroups adds the groups of the spec that the cloud does not have.
func (d *Description) addMissingGroups(f Facts) {
	for _, g := range f.Spec.Groups {
		if !slices.ContainsFunc(d.Groups, func(have Group) bool { return have.Name == g.Name }) {
			d.Groups = append(d.Groups, summarizeUnobservedGroup(g))
			d.Unknown = append(d.Unknown, cloud.Gap{What: "group", Subject: g.Name, Why: "it is in the spec, but was not found in the cloud"})
		}
	}
	slices.SortStableFunc(d.Groups, func(a, b Group) int {
		return cmp.Or(roleOrder(a.Role)-roleOrder(b.Role), strings.Compare(a.Name, b.Name))
	})
}

// roleOrder sorts roles, the control plane first.
func roleOrder(r cluster.Role) int {
	return slices.Index([]cluster.Role{cluster.RoleControlPlane, cluster.RoleAPIServer, cluster.RoleNode, cluster.RoleBastion}, r)
}

func summarizeGroup(g cloud.Group, f Facts, decision modeDecision) Group {
	out := Group{
		Name: g.Name, Role: g.Role, Instances: len(g.Instances), Desired: g.Desired, Template: g.Template.Version,
		Addresses: []string{}, Servers: []string{},
	}
	r := routeOf(g.Role, g.Template.Boot, f, decision)
	out.BootPath, out.Leads, out.warning = r.path, r.leads, r.warning
	if b := g.Template.Boot; b != nil {
		out.KopsVersion, out.Credentials = b.KopsVersion, b.Credentials
		out.Servers = append(out.Servers, b.Servers...)
		out.Addresses = append(out.Addresses, serverIPAddresses(b)...)
		if out.BootPath == cloud.BootAddresses && len(b.Servers) == 0 {
			out.Addresses = []string{ownServer}
		}
	}
	old := map[string]bool{}
	for _, i := range g.Instances {
		switch i.Generation {
		case cloud.GenerationNew:
			out.Generations.New++
		case cloud.GenerationOld:
			out.Generations.Old++
			old[string(routeOf(g.Role, i.Boot, f, decision).path)] = true
		default:
			out.Generations.Unknown++
		}
		if i.Detached {
			out.Detached++
		}
	}
	for _, p := range []cloud.BootPath{cloud.BootGossip, cloud.BootAddresses, cloud.BootName, cloud.BootUnknown} {
		if old[string(p)] {
			out.OldPaths = append(out.OldPaths, string(p))
		}
	}
	return out
}

// route describes how a node finds the control plane, and anything unusual about that. Package audit evaluates whether
// it works.
type route struct {
	path    cloud.BootPath
	leads   string
	warning string
}

// routeOf describes how a node that boots with b finds the control plane. A control-plane node reads the state store in
// every DNS mode. Whether it then gossips is in the node configuration that b pins, or follows from the DNS mode.
func routeOf(role cluster.Role, b *cloud.BootConfig, f Facts, decision modeDecision) route {
	if role == cluster.RoleBastion {
		return route{path: cloud.BootUnknown, leads: "a bastion boots without kOps"}
	}
	r := route{path: bootconfig.Path(b)}
	switch r.path {
	case cloud.BootGossip:
		if (role == cluster.RoleControlPlane || role == cluster.RoleAPIServer) && !controlPlaneGossips(b, f, decision) {
			return route{path: cloud.BootAddresses, leads: "reads the state store, then uses its own API server (" + ownServer + ")"}
		}
		r.leads = "reads the state store, finds gossip seeds by cloud tag, then joins the gossip mesh"
		if t := decision.dnsMode; role == cluster.RoleNode && t != string(cluster.Gossip) && t != unknown {
			r.warning = "the DNS mode is " + audit.ModeName(cluster.DNSMode(t)) + ", but the launch template still uses gossip, so new nodes use gossip too"
		}
	case cloud.BootAddresses:
		r.leads = strings.Join(serverIPAddresses(b), " ")
		unread := func(what string) bool { return hasFailedReadOfKind(f.Seen.Gaps, what) }
		switch owner, stale := ownerOf(serverIPAddresses(b), f); {
		case len(stale) == 0:
			r.leads += " (" + owner + ")"
		case slices.ContainsFunc([]string{cloud.GapAddresses, cloud.GapLoadBalancers, cloud.GapInstances, cloud.GapGroups}, unread):
			r.leads += " (owner unknown)"
		case owner != "":
			r.leads += " (" + owner + "; stale: " + strings.Join(stale, " ") + ")"
			r.warning = "the launch template also has addresses that no load balancer or control-plane node has: " + strings.Join(stale, ", ")
		default:
			r.leads += " (stale)"
		}
	case cloud.BootName:
		name, t := serverHosts(b)[0], decision.dnsMode
		switch {
		case !cluster.OwnsName(f.Spec.Name, name):
			r.leads = name + ", which was not looked up"
		case t == string(cluster.Public), t == string(cluster.Private):
			r.leads = name + ", from hosted DNS"
		default:
			r.leads = name + ", which a new node cannot resolve; no API address"
		}
	default:
		r.leads = "the user data names neither a server nor the state store"
		if b == nil {
			r.leads = "the launch template could not be read"
		}
	}
	return r
}

// controlPlaneGossips reports whether a control-plane node with this boot configuration joins the gossip mesh. The
// stored node configuration decides if b pins it; otherwise the DNS mode does.
func controlPlaneGossips(b *cloud.BootConfig, f Facts, decision modeDecision) bool {
	if c, ok := f.NodeConfigs[b.Group]; ok && (c.Hash == b.ConfigHash || b.ConfigHash == "") {
		return c.Gossip
	}
	return cluster.IsGossipName(f.Spec.Name) && decision.dnsMode != string(cluster.None)
}

// serverHosts returns the hosts of the servers, without ports.
func serverHosts(b *cloud.BootConfig) (all []string) {
	for _, s := range bootconfig.Servers(b) {
		if u, err := url.Parse(s); err == nil && u.Hostname() != "" {
			all = append(all, u.Hostname())
		}
	}
	return all
}

func serverIPAddresses(b *cloud.BootConfig) []string {
	return slices.DeleteFunc(serverHosts(b), func(h string) bool { _, err := netip.ParseAddr(h); return err != nil })
}

// ownerOf returns the kinds of owner of the addresses (load balancer, control-plane nodes or both), and the addresses
// without an observed owner.
func ownerOf(addresses []string, f Facts) (owner string, stale []string) {
	var balancers, nodes []netip.Addr
	for _, lb := range f.Seen.LoadBalancers {
		balancers = append(balancers, lb.Addresses...)
	}
	for _, g := range f.Seen.Groups {
		if g.Role == cluster.RoleControlPlane {
			for _, i := range g.Instances {
				nodes = append(append(nodes, i.Addr), i.FloatingIPs...)
			}
		}
	}
	var owners []string
	for _, text := range addresses {
		a, _ := netip.ParseAddr(text)
		switch {
		case slices.Contains(balancers, a):
			owners = append(owners, "load balancer")
		case slices.Contains(nodes, a):
			owners = append(owners, "control-plane nodes")
		default:
			stale = append(stale, text)
		}
	}
	slices.Sort(owners)
	slices.Reverse(owners) // the load balancer comes first
	return strings.Join(slices.Compact(owners), ", "), stale
}

func serviceNameAtListenerPort(port int) string {
	switch port {
	case 443, 8443, 6443:
		return "API"
	case kops.ControllerPort:
		return "kops-controller"
	}
	return ""
}

func summarizeBalancer(on cluster.Cloud, lb cloud.LoadBalancer) LoadBalancer {
	out := LoadBalancer{Name: lb.Name, Class: lb.Class, Scheme: lb.Scheme, Addresses: lists.Map(lb.Addresses, netip.Addr.String), Listeners: []Listener{}, Aside: lb.Unmanaged}
	for _, l := range lb.Listeners {
		one := Listener{Port: l.Port, What: serviceNameAtListenerPort(l.Port), TerminatesTLS: audit.TerminatesTLS(on, l), Check: l.Check, Healthy: l.Healthy(), Targets: len(l.Targets)}
		if l.Targets == nil || one.Healthy == 0 && slices.ContainsFunc(l.Targets, func(t cloud.Target) bool { return t.Health == cloud.TargetUnknown || t.Health == "" }) {
			one.Targets = -1
		}
		out.Listeners = append(out.Listeners, one)
	}
	return out
}

// setAttention fills d.Attention with warnings: nodes that cannot join or reboot, and load balancer problems.
func (d *Description) setAttention(f Facts) {
	add := func(format string, args ...any) { d.Attention = append(d.Attention, fmt.Sprintf(format, args...)) }
	for _, g := range f.Verdicts {
		if g.Joinable == audit.DoesNotJoin {
			add("%s: no new node can join: %s", g.Name, g.DecidingReason())
		}
		for _, r := range g.Reboots {
			if r.Joinable == audit.DoesNotJoin {
				add("%s: %d %s %s would lose the API at a reboot: %s", g.Name, len(r.Instances), r.Age(), pluralizeUnlessOne(len(r.Instances), "node"), r.DecidingReason())
			}
		}
	}
	for _, g := range d.Groups {
		if g.warning != "" {
			add("%s: %s", g.Name, g.warning)
		}
	}
	ofAPI := slices.DeleteFunc(slices.Clone(d.LoadBalancers), func(lb LoadBalancer) bool { return lb.Aside })
	for _, lb := range ofAPI {
		for _, l := range lb.Listeners {
			if l.Targets >= 0 && l.Healthy == 0 {
				add("load balancer %s: no healthy target behind port %d", lb.Name, l.Port)
			}
			if l.TerminatesTLS && lb.Class != "classic" && (l.Port == 443 || l.Port == kops.ControllerPort) {
				add("load balancer %s: port %d terminates TLS with a certificate that nodes reject, so no worker can join through it", lb.Name, l.Port)
			}
		}
	}
	if f.Spec.API.LoadBalancer == nil && len(ofAPI) == 0 && !hasFailedReadOfKind(d.Unknown, cloud.GapLoadBalancers) {
		add("no load balancer: to migrate, plan with --create-balancer or --endpoints list")
	}
}
