//go:build linux

package aws

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestTargetLifecycle(t *testing.T) {
	a := target{addr: netip.MustParseAddr("192.0.2.1"), zone: "a"}
	b := target{addr: netip.MustParseAddr("192.0.2.2"), zone: "b"}
	g := &targetGroup{targets: map[string]*target{}, targetGroupSettings: targetGroupSettings{
		healthyThreshold: 2, unhealthyThreshold: 2, deregistrationDelay: 30 * time.Second, terminateOnDeregistration: true,
	}}
	lb, start := balancer{crossZone: true}, time.Now()
	check := func(id string, passed bool) func() { return func() { g.record(g.targets[id], passed) } }

	for _, step := range []struct {
		name   string
		change func()
		want   string // where zone a's node sends new connections, and whose established ones go on
	}{
		{"fails open while no target is healthy", func() { g.register(map[string]target{"a": a, "b": b}, start) }, "[192.0.2.1 192.0.2.2] [192.0.2.1 192.0.2.2]"},
		{"a new target needs one check", check("b", true), "[192.0.2.2] [192.0.2.2]"},
		{"without cross-zone it fails open in its zone", func() { lb.crossZone = false }, "[192.0.2.1] [192.0.2.1]"},
		{"with cross-zone it does not", func() { lb.crossZone = true }, "[192.0.2.2] [192.0.2.2]"},
		{"one failure is not enough", check("b", false), "[192.0.2.2] [192.0.2.2]"},
		{"two failures are", check("b", false), "[192.0.2.1 192.0.2.2] [192.0.2.1 192.0.2.2]"},
		{"an unhealthy target needs more than one check", check("b", true), "[192.0.2.1 192.0.2.2] [192.0.2.1 192.0.2.2]"},
		{"it needs the healthy threshold", check("b", true), "[192.0.2.2] [192.0.2.2]"},
		{"a deregistered target drains", func() { g.register(map[string]target{"a": a}, start) }, "[192.0.2.1] [192.0.2.1 192.0.2.2]"},
		{"for the whole delay", func() { g.expire(start.Add(29 * time.Second)) }, "[192.0.2.1] [192.0.2.1 192.0.2.2]"},
		{"and is then cut off", func() { g.expire(start.Add(30 * time.Second)) }, "[192.0.2.1] [192.0.2.1]"},
		{"a target gets nothing while it is being registered", func() {
			g.registrationDelay = 3 * time.Minute
			g.register(map[string]target{"a": a, "b": b}, start)
			g.expire(start.Add(179 * time.Second))
		}, "[192.0.2.1] [192.0.2.1]"},
		{"and its share afterwards", func() { g.expire(start.Add(3 * time.Minute)) }, "[192.0.2.1 192.0.2.2] [192.0.2.1 192.0.2.2]"},
	} {
		step.change()
		if got := fmt.Sprint(lb.route(g, "a")); got != step.want {
			t.Fatalf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}

func TestZoneIsInDNSOnlyWithAHealthyTargetInEveryGroup(t *testing.T) {
	group := func(inA, inB string) *targetGroup {
		return &targetGroup{targets: map[string]*target{"a": {zone: "a", state: inA}, "b": {zone: "b", state: inB}}}
	}
	for _, tt := range []struct {
		name            string
		crossZone       bool
		api, controller *targetGroup
		want            string
	}{
		{"one group is unhealthy in a zone", false, group(healthy, healthy), group(unhealthy, healthy), "[192.0.2.2]"},
		{"the same with cross-zone", true, group(healthy, healthy), group(unhealthy, healthy), "[192.0.2.1 192.0.2.2]"},
		{"no zone is healthy", false, group(healthy, unhealthy), group(unhealthy, unhealthy), "[192.0.2.1 192.0.2.2]"},
	} {
		s := balancers{groups: map[string]*targetGroup{"api": tt.api, "controller": tt.controller}, all: []balancer{{
			dnsName: "nlb", crossZone: tt.crossZone, listeners: map[int32]string{443: "api", 3988: "controller"},
			nodes: map[string]netip.Addr{"a": netip.MustParseAddr("192.0.2.1"), "b": netip.MustParseAddr("192.0.2.2")},
		}}}
		addrs := s.resolve("nlb")
		slices.SortFunc(addrs, netip.Addr.Compare)
		if got := fmt.Sprint(addrs); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}
