//go:build linux

package aws

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file is the behavior of network load balancers, without I/O. Quoted titles are sections of the User Guide for
// Network Load Balancers. What AWS does not document is marked as an assumption.
//
// One documented behavior is not emulated ("Health checks for your target groups"): passive health checks can find an unhealthy target
// sooner than the active ones.

// balancers is the state of all load balancers.
type balancers struct {
	all    []balancer
	groups map[string]*targetGroup // by ARN
}

type balancer struct {
	dnsName   string
	crossZone bool
	nodes     map[string]netip.Addr // by zone
	listeners map[int32]string      // the target group's ARN, by port
}

type targetGroup struct {
	targetGroupSettings
	targets map[string]*target // by instance ID
}

type targetGroupSettings struct {
	port                                 int32
	checkProtocol, checkPath             string
	checkCodes                           [2]int // the lowest and the highest status that passes
	checkInterval, registrationDelay     time.Duration
	healthyThreshold, unhealthyThreshold int
	deregistrationDelay                  time.Duration
	terminateOnDeregistration            bool
	preserveClientIP                     bool
}

// The states of a target ("Target health status").
const (
	initial   = "initial"
	healthy   = "healthy"
	unhealthy = "unhealthy"
	draining  = "draining"
	unused    = "unused"
	// registering is reported as initial. The target gets neither health checks nor connections yet.
	registering = "registering"
)

type target struct {
	addr             netip.Addr
	zone             string
	state            string
	passed, failed   int // consecutive health checks
	nextCheck, until time.Time
}

// register makes the given targets the registered ones. The others drain for the deregistration delay: they get no new
// connections and keep those that they have ("Deregistration delay").
func (g *targetGroup) register(targets map[string]target, now time.Time) {
	for id, t := range targets {
		if old := g.targets[id]; old == nil || !old.registered() {
			t.state, t.nextCheck = registering, now.Add(g.registrationDelay)
			g.targets[id] = &t
		}
	}
	for id, t := range g.targets {
		if _, stays := targets[id]; !stays && t.registered() {
			t.state, t.until = draining, now.Add(g.deregistrationDelay)
		}
	}
	g.expire(now)
}

// expire ends registering and draining where that is due.
func (g *targetGroup) expire(now time.Time) {
	for _, t := range g.targets {
		switch {
		case t.state == registering && !now.Before(t.nextCheck):
			t.state = initial
		case t.state == draining && !now.Before(t.until):
			t.state = unused
		}
	}
}

func (t *target) registered() bool { return t.state != draining && t.state != unused }

// record changes a target's state after enough consecutive results ("Health check settings"). The healthy threshold is for
// unhealthy targets: a new one needs a single check ("A registered target is not in service").
//
// Assumption: a new target that fails as many checks as the unhealthy threshold is unhealthy like any other.
func (g *targetGroup) record(t *target, passed bool) {
	if !t.registered() {
		return
	}
	if passed {
		t.passed, t.failed = t.passed+1, 0
	} else {
		t.passed, t.failed = 0, t.failed+1
	}
	switch {
	case t.passed >= g.healthyThreshold, passed && t.state == initial:
		t.state = healthy
	case t.failed >= g.unhealthyThreshold:
		t.state = unhealthy
	}
}

// addrs returns the addresses of the targets in some states, in a zone or, if that is empty, in all.
func (g *targetGroup) addrs(zone string, states ...string) (addrs []netip.Addr) {
	for _, t := range g.targets {
		if slices.Contains(states, t.state) && (zone == "" || t.zone == zone) {
			addrs = append(addrs, t.addr)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return addrs
}

// route returns the targets to which a load balancer's node sends new connections, and those whose connections go on.
//
// Without cross-zone load balancing a node uses only its own zone's targets. If none of a node's targets is healthy it
// fails open and sends to all of them ("Target group health", routing failover). Otherwise the connections of an unhealthy
// target are reset ("Health checks for your target groups").
//
// Assumption: failing open includes initial targets. The guide says "regardless of their health status", but also that a
// new target gets requests once it has passed the initial health checks.
func (b balancer) route(g *targetGroup, zone string) (next, established []netip.Addr) {
	if b.crossZone {
		zone = ""
	}
	if next = g.addrs(zone, healthy); len(next) == 0 {
		next = g.addrs(zone, unhealthy, initial)
	}
	established = slices.Concat(next, g.addrs(zone, draining))
	if !g.terminateOnDeregistration {
		established = append(established, g.addrs(zone, unused)...)
	}
	return next, established
}

// resolve returns the addresses of a load balancer's name: those of its nodes that have a healthy target in every target
// group, or all if none has ("Target group health", DNS failover; for several target groups, AWS Knowledge Center,
// elb-dns-cross-zone-balance-configuration).
func (s balancers) resolve(name string) []netip.Addr {
	for _, b := range s.all {
		if b.dnsName != name {
			continue
		}
		var working []netip.Addr
		for zone, addr := range b.nodes {
			if b.crossZone {
				zone = ""
			}
			lacksTarget := func(arn string) bool { return len(s.groups[arn].addrs(zone, healthy)) == 0 }
			if !slices.ContainsFunc(slices.Collect(maps.Values(b.listeners)), lacksTarget) {
				working = append(working, addr)
			}
		}
		if working == nil {
			return slices.Collect(maps.Values(b.nodes))
		}
		return working
	}
	return nil
}

// leadsToDeadAddress reports whether a load balancer's name has an address without a healthy API server, although another zone has one.
func (s balancers) leadsToDeadAddress() bool {
	for _, b := range s.all {
		api := s.groups[b.listeners[443]]
		if b.crossZone || api == nil || len(api.addrs("", healthy)) == 0 {
			continue
		}
		for zone, addr := range b.nodes {
			if len(api.addrs(zone, healthy)) == 0 && slices.Contains(s.resolve(b.dnsName), addr) {
				return true
			}
		}
	}
	return false
}

// ruleset returns the load balancers as nftables rules for the router.
//
// They only rewrite a packet's destination, as AWS does while it preserves client IP addresses. A target that is sent to
// itself therefore gets packets with its own address as their source, and drops them ("Connections time out for requests
// from a target to its load balancer").
//
// Assumption: a node drops a connection for which it has no target or no listener, so that the client has to time out.
// The guide says only that an empty target group fails open.
func (s balancers) ruleset() string {
	var translate, filter, masquerade strings.Builder
	for _, b := range s.all {
		for _, zone := range slices.Sorted(maps.Keys(b.nodes)) {
			for _, port := range slices.Sorted(maps.Keys(b.listeners)) {
				g := s.groups[b.listeners[port]]
				next, established := b.route(g, zone)
				listener := fmt.Sprintf("meta l4proto tcp ct original ip daddr %s ct original proto-dst %d", b.nodes[zone], port)
				for i, addr := range next { // each takes an equal share of what those before it have left
					fmt.Fprintf(&translate, "%s numgen random mod %d 0 dnat to %s:%d\n", listener, len(next)-i, addr, g.port)
				}
				for _, addr := range established {
					fmt.Fprintf(&filter, "%s ip daddr %s accept\n", listener, addr)
				}
				if !g.preserveClientIP {
					fmt.Fprintf(&masquerade, "%s snat to %s\n", listener, b.nodes[zone])
				}
			}
			fmt.Fprintf(&translate, "ip daddr %s drop\n", b.nodes[zone])
		}
	}
	filter.WriteString("meta l4proto tcp ct status dnat ct direction original reject with tcp reset\n")

	rules := "add table ip nlb\ndelete table ip nlb\ntable ip nlb {\n"
	for _, chain := range []struct {
		name, hook string
		rules      *strings.Builder
	}{
		{"translate_vpc", "nat hook prerouting priority -100", &translate}, {"translate_local", "nat hook output priority -100", &translate},
		{"filter_vpc", "filter hook prerouting priority 0", &filter}, {"filter_local", "filter hook output priority 0", &filter},
		{"source", "nat hook postrouting priority 100", &masquerade},
	} {
		rules += fmt.Sprintf("chain %s {\ntype %s;\n%s}\n", chain.name, chain.hook, chain.rules)
	}
	return rules + "}\n"
}
