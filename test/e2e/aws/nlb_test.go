//go:build linux

package aws

import (
	"fmt"
	"net/netip"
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
		{"one check is not enough", check("b", true), "[192.0.2.1 192.0.2.2] [192.0.2.1 192.0.2.2]"},
		{"two checks are", check("b", true), "[192.0.2.2] [192.0.2.2]"},
		{"without cross-zone it fails open in its zone", func() { lb.crossZone = false }, "[192.0.2.1] [192.0.2.1]"},
		{"with cross-zone it does not", func() { lb.crossZone = true }, "[192.0.2.2] [192.0.2.2]"},
		{"one failure is not enough", check("b", false), "[192.0.2.2] [192.0.2.2]"},
		{"a deregistered target drains", func() { g.register(map[string]target{"a": a}, start) }, "[192.0.2.1] [192.0.2.1 192.0.2.2]"},
		{"for the whole delay", func() { g.expire(start.Add(29 * time.Second)) }, "[192.0.2.1] [192.0.2.1 192.0.2.2]"},
		{"and is then cut off", func() { g.expire(start.Add(30 * time.Second)) }, "[192.0.2.1] [192.0.2.1]"},
	} {
		step.change()
		if got := fmt.Sprint(lb.route(g, "a")); got != step.want {
			t.Fatalf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}
