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
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
)

func parseIPFromServerURL(server string) (netip.Addr, bool) {
	u, err := url.Parse(server)
	if err != nil {
		return netip.Addr{}, false
	}
	a, err := netip.ParseAddr(u.Hostname())
	return a, err == nil
}

// evaluateEndpoints evaluates where the node looks for the control plane.
func (c *bootCheck) evaluateEndpoints() {
	switch c.path {
	case cloud.BootGossip, bootconfig.PathStore:
		c.evaluateSeeds()
	case cloud.BootAddresses:
		c.evaluateAddresses()
	case cloud.BootName:
		c.evaluateServerNames()
	}
}

// evaluateSeeds evaluates the control-plane instances that a gossiping node can join.
func (c *bootCheck) evaluateSeeds() {
	n := len(c.in.livingControlPlaneInstances())
	switch {
	case c.runsAPIServer():
		c.addLink(LinkEndpoints, Satisfied, "reads %s, and runs its own API server", c.boot.ConfigBase)
	case n == 0:
		if why, missing := c.in.instancesUnreadable(); missing {
			c.addLink(LinkEndpoints, Undecided, "%s", why)
			return
		}
		c.addLink(LinkEndpoints, Broken, "no control-plane instance is running, so there is no gossip seed")
	case c.path == cloud.BootGossip && c.in.meshLacksAPI():
		c.addLink(LinkEndpoints, Broken, "gossip has no API server address for api.internal.%s; check dns-controller's log", c.in.Spec.Name)
	case n == 1:
		c.addLink(LinkEndpoints, Satisfied, "gossip: 1 control-plane instance as a seed")
	default:
		c.addLink(LinkEndpoints, Satisfied, "gossip: %d control-plane instances as seeds", n)
	}
}

// meshLacksAPI reports whether the gossip records were read and have no address of an API server.
func (in Input) meshLacksAPI() bool {
	for name, addrs := range in.Mesh {
		if strings.EqualFold(strings.TrimSuffix(name, "."), kops.APIInternalPrefix+in.Spec.Name) && slices.ContainsFunc(addrs, in.mayServeAPI) {
			return false
		}
	}
	return in.Mesh != nil
}

// serverResult is the evaluation of one server of a boot configuration.
type serverResult struct {
	state  State
	detail string     // empty for a working address
	addr   netip.Addr // zero for a name
	direct bool       // the address is a control-plane node's
}

// evaluateAddresses evaluates servers of which at least one is an address. Up to kOps 1.36 a
// node never tries its second server, so the first one decides; since 1.37 it tries
// them in turn, so one that works is enough, though a dead first one delays the node.
func (c *bootCheck) evaluateAddresses() {
	release, err := kops.ParseRelease(c.boot.KopsVersion)
	firstOnly := (err != nil || !release.Has(kops.TriesAllConfigServers)) && !c.boot.Listed // all addresses of one name are tried
	urls := bootconfig.Servers(&c.boot)
	servers := make([]serverResult, len(urls))
	for i, text := range urls {
		servers[i] = c.evaluateServer(text, i == 0 && firstOnly)
	}
	deciding := servers[0]
	for _, want := range []State{Undecided, Satisfied} {
		i := slices.IndexFunc(servers, func(s serverResult) bool { return s.state == want })
		if !firstOnly && i >= 0 {
			deciding = servers[i]
		}
	}
	if deciding.state != Satisfied {
		c.addLink(LinkEndpoints, deciding.state, "%s", deciding.detail)
		return
	}
	c.direct = deciding.direct
	detail := strings.Join(urls, " ")
	var stale []string
	for _, s := range servers {
		if s.state == Broken && s.addr.IsValid() {
			stale = append(stale, s.addr.String())
		}
	}
	if len(stale) > 0 {
		detail += "; stale addresses: " + strings.Join(stale, " ")
	}
	if first := servers[0]; first.state == Broken && first.addr.IsValid() {
		detail += c.firstAddressDelay(first.addr)
	}
	c.addLink(LinkEndpoints, Satisfied, "%s", detail)
}

// firstAddressDelay describes what a dead first address costs a node that goes on to the next one. nodeup has no dial timeout.
func (c *bootCheck) firstAddressDelay(addr netip.Addr) string {
	delay := fmt.Sprintf("; a new node may wait several minutes for the first address, %s, to time out", addr)
	switch {
	case c.boot.ProbesList:
		return ""
	case c.boot.Listed:
		return delay + ", since its boothook does not probe the addresses"
	}
	return delay
}

// evaluateServer evaluates one server URL. only is true if the node tries no other.
func (c *bootCheck) evaluateServer(text string, only bool) (s serverResult) {
	addr, ok := parseIPFromServerURL(text)
	if !ok {
		s.state, s.detail = c.evaluateServerName(text)
		if only {
			s.detail += ", and a node does not try the second server"
		}
		return s
	}
	s = serverResult{state: Satisfied, addr: addr}
	balancers, known := c.in.balancerAddrs()
	unread, missing := c.in.instancesUnreadable()
	switch {
	case slices.Contains(balancers, addr):
	case slices.ContainsFunc(c.in.livingControlPlaneInstances(), func(i cloud.Instance) bool { return i.Has(addr) }):
		s.direct = true
	case !known:
		s.state, s.detail = Undecided, fmt.Sprintf("%s does not belong to a control-plane node, and the load balancer's addresses are unknown", addr)
	case missing:
		s.state, s.detail = Undecided, fmt.Sprintf("%s does not belong to the load balancer, and the control-plane nodes' addresses are unknown: %s", addr, unread)
	case only:
		s.state, s.detail = Broken, fmt.Sprintf("the first address, %s, belongs to neither the load balancer nor a control-plane node, and a node does not try the second", addr)
	default:
		s.state, s.detail = Broken, fmt.Sprintf("none of the addresses belongs to the load balancer or a control-plane node; the first is %s", addr)
	}
	return s
}

// evaluateServerNames evaluates servers that are all names, by the first one.
func (c *bootCheck) evaluateServerNames() {
	c.direct = c.in.usesHostedDNS() // the records are those of the control-plane nodes
	state, detail := c.evaluateServerName(c.boot.Servers[0])
	c.addLink(LinkEndpoints, state, "%s", detail)
}

// evaluateServerName evaluates a server that is a name. A new node can resolve only names
// that hosted DNS has.
func (c *bootCheck) evaluateServerName(server string) (State, string) {
	u, err := url.Parse(server)
	if err != nil || u.Hostname() == "" {
		return Broken, fmt.Sprintf("%q is not a valid server URL", server)
	}
	host := u.Hostname()
	if cluster.OwnsName(c.in.Spec.Name, host) && !c.in.usesHostedDNS() {
		return Broken, fmt.Sprintf("the user data has no API address, only the name %s, which a new node cannot resolve", host)
	}
	switch addrs, ok := c.resolvedAddrs(host); {
	case !ok:
		return Undecided, fmt.Sprintf("the name %s was not looked up", host)
	case len(addrs) == 0:
		return Broken, host + " does not resolve"
	}
	return Satisfied, server + " resolves"
}

// resolvedAddrs returns the addresses of a name, if it was looked up.
func (c *bootCheck) resolvedAddrs(host string) (addrs []netip.Addr, ok bool) {
	if c.in.Probes == nil {
		return nil, false
	}
	addrs, ok = c.in.Probes.Resolved[host]
	return addrs, ok
}

// evaluateAPIAddresses evaluates where api.internal leads on a node that boots by addresses: nodeup
// writes those of the boot configuration into the hosts file, and nothing corrects them.
func (c *bootCheck) evaluateAPIAddresses() {
	if c.path != cloud.BootAddresses || c.runsAPIServer() || c.in.usesHostedDNS() {
		return
	}
	mayAnswer := func(text string) bool {
		addr, err := netip.ParseAddr(text)
		return err == nil && c.in.mayServeAPI(addr)
	}
	switch ips := c.boot.APIServerIPs; {
	case len(ips) == 0:
		c.addLink(LinkNames, Broken, "the user data has no address for api.internal, so the kubelet finds no API server")
	case !slices.ContainsFunc(ips, mayAnswer):
		c.addLink(LinkNames, Broken, "api.internal points to %s, which is neither the load balancer nor a control-plane node", strings.Join(ips, " "))
	}
}

// mayServeAPI reports whether the API may answer at an address. It is true unless the observations rule that out.
func (in Input) mayServeAPI(addr netip.Addr) bool {
	balancers, known := in.balancerAddrs()
	if _, missing := in.instancesUnreadable(); missing || !known || addr.IsLoopback() || slices.Contains(balancers, addr) {
		return true
	}
	for _, g := range in.Cloud.Groups {
		for _, i := range g.Living() {
			// Of a machine with addresses of both families only one is known.
			if g.Role != cluster.RoleNode && (i.Has(addr) || i.Addr.BitLen() != addr.BitLen()) {
				return true
			}
		}
	}
	return false
}

func (c *bootCheck) kopsControllerPort() int {
	for _, server := range c.boot.Servers {
		if u, err := url.Parse(server); err == nil {
			if port, err := strconv.Atoi(u.Port()); err == nil {
				return port
			}
		}
	}
	return kops.ControllerPort
}
