package audit

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// bootCheck evaluates the preconditions (links) of one boot of a node.
type bootCheck struct {
	in    Input
	group cloud.Group
	boot  cloud.BootConfig
	path  cloud.BootPath
	links []Link

	// live is true for the reboot of an existing node.
	live bool
	// direct is true if the node reaches the control plane without a load balancer.
	direct bool
}

// addLink records the result of the named precondition for a node to join the cluster, with a formatted explanation.
func (c *bootCheck) addLink(name string, state State, format string, args ...any) {
	c.links = append(c.links, Link{name, state, fmt.Sprintf(format, args...)})
}

func (c *bootCheck) runsAPIServer() bool {
	return c.group.Role == cluster.RoleControlPlane || c.group.Role == cluster.RoleAPIServer
}

// usesController reports whether the node gets its configuration from
// kops-controller.
func (c *bootCheck) usesController() bool {
	return c.path == cloud.BootAddresses || c.path == cloud.BootName
}

// evaluateBootConfig evaluates whether the boot configuration is the group's.
func (c *bootCheck) evaluateBootConfig() {
	b := c.boot
	switch {
	case c.path == cloud.BootUnknown:
		c.addLink(LinkBoot, Broken, "the user data names neither a state store nor a configuration server")
	case b.Cluster != c.in.Spec.Name:
		c.addLink(LinkBoot, Broken, "the user data is for cluster %q", b.Cluster)
	case b.Group != "" && b.Group != c.group.Name:
		c.addLink(LinkBoot, Broken, "the user data is for instance group %q", b.Group)
	case b.Role != "" && b.Role != c.group.Role:
		c.addLink(LinkBoot, Broken, "the user data is for role %s, but the instance group has role %s", b.Role, c.group.Role)
	default:
		c.addLink(LinkBoot, Satisfied, "the user data is for this cluster and instance group")
	}
}

// evaluateNames evaluates whether anything publishes api.internal, which a gossiping worker needs.
func (c *bootCheck) evaluateNames() {
	if c.path != cloud.BootGossip || c.runsAPIServer() {
		return
	}
	if why, missing := c.in.instancesUnreadable(); missing && c.in.DNSMode() == cluster.None {
		c.addLink(LinkNames, Undecided, "it is unknown whether any control-plane node still uses gossip: %s", why)
		return
	}
	of := func(g cloud.Generation) bool {
		return slices.ContainsFunc(c.in.livingControlPlaneInstances(), func(i cloud.Instance) bool { return i.Generation == g })
	}
	switch {
	case c.in.DNSMode() != cluster.None, of(cloud.GenerationOld):
	case of(cloud.GenerationUnknown):
		c.addLink(LinkNames, Undecided, "it is unknown whether any control-plane node still uses gossip: outdated nodes cannot be told from up-to-date ones")
		return
	default:
		c.addLink(LinkNames, Broken, "the control plane no longer uses gossip, so the node cannot learn the address of api.internal")
		return
	}
	if c.in.Store == nil || c.in.Store.Addons == nil {
		c.addLink(LinkNames, Undecided, "the add-ons in the state store were not read, so it is unknown whether dns-controller publishes api.internal")
		return
	}
	for _, a := range c.in.Store.Addons {
		if a.Name == addonDNS && !a.Empty {
			c.addLink(LinkNames, Satisfied, "dns-controller publishes api.internal and kops-controller.internal")
			return
		}
	}
	if run := c.in.Run; run != nil && run.KeepsDNSController {
		c.addLink(LinkNames, Satisfied, "the migration keeps dns-controller, which publishes api.internal and kops-controller.internal")
		return
	}
	c.addLink(LinkNames, Broken, "dns-controller is no longer installed, so api.internal is not published")
}

// evaluateNetwork evaluates the firewall rules between the node and the control plane.
func (c *bootCheck) evaluateNetwork() {
	if c.runsAPIServer() {
		return
	}
	type hop struct {
		from, to string
		port     int
	}
	var hops []hop
	switch {
	case c.path == cloud.BootGossip:
		hops = []hop{{partyWorkers, partyControl, c.in.primaryGossipPort()}, {partyWorkers, partyControl, kops.APIPort}, {partyWorkers, partyControl, kops.ControllerPort}}
	case c.direct:
		hops = []hop{{partyWorkers, partyControl, kops.APIPort}, {partyWorkers, partyControl, kops.ControllerPort}}
	default:
		hops = []hop{{partyWorkers, partyLB, kops.APIPort}, {partyWorkers, partyLB, kops.ControllerPort}, {partyLB, partyControl, kops.APIPort}, {partyLB, partyControl, kops.ControllerPort}}
	}
	if c.live { // it has its certificates, and does not call kops-controller
		hops = slices.DeleteFunc(hops, func(h hop) bool { return h.port == kops.ControllerPort })
	}
	if c.in.Cloud == nil {
		c.addLink(LinkNetwork, Undecided, "the cloud was not read")
		return
	}
	var open, ports []string
	for _, h := range hops {
		text := fmt.Sprintf("%s to %s port %d", h.from, h.to, h.port)
		allowed := c.in.Cloud.Network.Allows(h.from, h.to, "tcp", h.port)
		if c.path == cloud.BootGossip && h.port == c.in.primaryGossipPort() && allowed == cloud.No {
			allowed = c.in.meshDialsWorkers()
		}
		switch allowed {
		case cloud.No:
			c.addLink(LinkNetwork, Broken, "no firewall rule allows %s", text)
			return
		case cloud.Unknown:
			open = append(open, text)
		}
		if p := strconv.Itoa(h.port); !slices.Contains(ports, p) {
			ports = append(ports, p)
		}
	}
	if len(open) > 0 {
		detail := strings.Join(open, ", ")
		if why, missing := c.in.readFailureReason(cloud.GapNetwork, ""); missing {
			detail += ": " + why
		}
		c.addLink(LinkNetwork, Undecided, "not all firewall rules were read: %s", detail)
		return
	}
	c.addLink(LinkNetwork, Satisfied, "ports %s", strings.Join(ports, ", "))
}

// meshDialsWorkers reports whether the control plane's protokube connects to that of
// a worker which cannot connect to it: one mesh connection serves both ways. kOps's
// firewall rules on GCE rely on that. Up to kOps 1.35 a control-plane node uses all
// instances of the cluster as seeds, since 1.36 only control-plane nodes.
func (in Input) meshDialsWorkers() cloud.Answer {
	release, known := in.release()
	if g := in.Spec.Gossip; known && release.Has(kops.ControlPlaneSeedsOnly) || g != nil && g.Protocol == cluster.ProtocolMemberlist {
		return cloud.No
	}
	answer := in.Cloud.Network.Allows(partyControl, partyWorkers, "tcp", in.primaryGossipPort())
	if answer == cloud.Yes && !known {
		return cloud.Unknown
	}
	return answer
}

// evaluateTargets evaluates the API and kops-controller behind the load balancer separately:
// the health of one says nothing about the other (kops#10139).
func (c *bootCheck) evaluateTargets() {
	if c.runsAPIServer() {
		return
	}
	if c.path == cloud.BootGossip || c.direct {
		c.addLink(LinkAPI, Unobservable, "the API servers can be checked only from inside the cluster's network")
		return
	}
	balancers := c.balancers()
	if len(balancers) == 0 {
		if why, missing := c.in.readFailureReason(cloud.GapLoadBalancers, ""); missing {
			c.addLink(LinkAPI, Undecided, "%s", why)
		} else {
			c.addLink(LinkAPI, Broken, "the API has no load balancer")
		}
		return
	}
	c.evaluatePort(LinkAPI, kops.APIPort, balancers)
	if !c.live {
		c.evaluatePort(LinkController, c.kopsControllerPort(), balancers)
	}
}

// balancers returns the load balancers that the node connects through: those with
// the address or name of its first server, or else all but classic ones, which never
// serve nodes.
func (c *bootCheck) balancers() []cloud.LoadBalancer {
	if c.in.Cloud == nil {
		return nil
	}
	host := ""
	if len(c.boot.Servers) > 0 {
		if u, err := url.Parse(c.boot.Servers[0]); err == nil {
			host = u.Hostname()
		}
	}
	addr, _ := netip.ParseAddr(host) // zero for a name; no load balancer has that
	var at, others []cloud.LoadBalancer
	for _, lb := range c.in.Cloud.LoadBalancers {
		switch {
		case slices.Contains(lb.Addresses, addr), host != "" && strings.EqualFold(lb.DNSName, host):
			at = append(at, lb)
		case lb.Class != classic && !lb.Unmanaged:
			others = append(others, lb)
		}
	}
	if len(at) > 0 {
		return at
	}
	return others
}

// TerminatesTLS reports whether a load balancer's listener terminates TLS. Nodes cannot use such a listener, however
// healthy its targets are: they trust only the cluster's CA, and their client certificates do not get past the load
// balancer.
func TerminatesTLS(on cluster.Cloud, l cloud.Listener) bool {
	switch strings.ToUpper(l.Protocol) {
	case "TLS", "SSL", "TERMINATED_HTTPS":
		return true
	case "HTTPS":
		return on != cluster.OpenStack // which passes it through
	}
	return false
}

// TLSTerminatingListeners returns one line for each listener that migrated workers use and that terminates TLS,
// regardless of the spec.
func (in Input) TLSTerminatingListeners() (lines []string) {
	for _, lb := range in.Cloud.LoadBalancers {
		for _, port := range []int{kops.APIPort, kops.ControllerPort} {
			if l, ok := lb.Listener(port); ok && lb.Class != classic && !lb.Unmanaged && TerminatesTLS(in.Spec.Cloud, l) {
				lines = append(lines, fmt.Sprintf("port %d of %s terminates TLS with a certificate that nodes reject; change it to a TCP listener", port, lb.Name))
			}
		}
	}
	return lines
}

// evaluatePort records, as the join precondition named link, whether a port works on the healthiest load balancer.
func (c *bootCheck) evaluatePort(link string, port int, balancers []cloud.LoadBalancer) {
	var best *cloud.Listener
	name, ends := "", ""
	for _, lb := range balancers {
		l, ok := lb.Listener(port)
		if ok && TerminatesTLS(c.in.Spec.Cloud, l) {
			ends = lb.Name
		} else if ok && (best == nil || l.Serving() > best.Serving()) {
			best, name = &l, lb.Name
		}
	}
	if best == nil && ends != "" {
		c.addLink(link, Broken, "port %d of %s terminates TLS with its own certificate, but nodes trust only the cluster's CA", port, ends)
		return
	}
	if best == nil {
		for _, lb := range balancers {
			if why, missing := c.in.readFailureReason(cloud.GapListeners, lb.Name); missing {
				c.addLink(link, Undecided, "%s", why)
				return
			}
		}
		c.addLink(link, Broken, "no load balancer listens on port %d", port)
		return
	}
	serving, undecided := best.Serving(), 0
	for _, t := range best.Targets {
		if t.Health == cloud.TargetUnknown || t.Health == cloud.TargetInitial || t.Health == "" {
			undecided++
		}
	}
	switch why, missing := c.in.readFailureReason(cloud.GapHealth, name); {
	case best.Healthy() > 0:
		c.addLink(link, Satisfied, "%d of %d targets healthy on port %d (%s)", serving, len(best.Targets), port, best.Check)
	case serving > 0:
		c.addLink(link, Satisfied, "%d of %d targets answer on port %d; none passes the health check (%s), so the load balancer sends traffic to all", serving, len(best.Targets), port, best.Check)
	case best.Targets == nil && missing:
		c.addLink(link, Undecided, "target health: %s", why)
	case best.Targets == nil:
		c.addLink(link, Undecided, "the targets of port %d were not read", port)
	case undecided > 0:
		c.addLink(link, Undecided, "the health of %d of %d targets on port %d is unknown", undecided, len(best.Targets), port)
	case len(best.Targets) == 0:
		c.addLink(link, Broken, "port %d has no target", port)
	case c.in.Cloud.AnyHealthCheckInconclusive(*best):
		state := Undecided
		if c.in.Run != nil { // which tests the port from the workers
			state = Unobservable
		}
		c.addLink(link, state, "none of %d targets passes the health check on port %d (%s), which is expected before kOps 1.36; the load balancer then sends traffic to all",
			len(best.Targets), port, best.Check)
	default:
		c.addLink(link, Broken, "none of %d targets is healthy on port %d", len(best.Targets), port)
	}
}

// evaluateConfigHash evaluates whether the boot configuration pins the node configuration that the
// store has, by its SHA-256: nodeup refuses any other, wherever it reads it from.
func (c *bootCheck) evaluateConfigHash() {
	if c.in.Store == nil {
		c.addLink(LinkHash, Undecided, "the state store was not read")
		return
	}
	config, ok := c.in.Store.NodeConfigs[c.group.Name]
	if !ok {
		for _, g := range c.in.Store.Gaps {
			if g.Subject == c.group.Name || g.Subject == "" {
				c.addLink(LinkHash, Undecided, "%s", g.Why)
				return
			}
		}
		c.addLink(LinkHash, Broken, "the state store has no node configuration for the instance group")
		return
	}
	switch {
	case c.boot.ConfigHash == "" && !c.usesController():
		c.addLink(LinkHash, Satisfied, "the state store has the node configuration, and the user data requires no particular hash")
	case c.boot.ConfigHash == "":
		c.addLink(LinkHash, Undecided, "the user data has no hash of the node configuration")
	case config.Hash == c.boot.ConfigHash:
		c.addLink(LinkHash, Satisfied, "%s", config.Hash)
	default:
		c.addLink(LinkHash, Broken, "the node configuration has hash %s, but the launch template expects %s, so nodeup rejects it and retries forever; "+
			"update the cluster with kOps", config.Hash, c.boot.ConfigHash)
	}
}
