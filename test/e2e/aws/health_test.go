//go:build linux

package aws

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
)

func TestAGroupActsOnALoadBalancerOnceAnInstanceHasPassedItsCheck(t *testing.T) {
	node := &target{}
	attached, now := []*targetGroup{{targets: map[string]*target{"i-1": node}}}, time.Now()
	h := groupHealth{inServiceSince: map[string]time.Time{}}
	for _, step := range []struct {
		name, checkType, state string
		grace                  int32
		want                   int
	}{
		{"no instance has ever passed", "ELB", unhealthy, 0, 0},
		{"it passes", "ELB", healthy, 0, 0},
		{"it fails within the grace period", "ELB", unhealthy, 300, 0},
		{"the group ignores load balancers", "EC2", unhealthy, 0, 0},
		{"it fails", "EBS,ELB", unhealthy, 0, 1},
	} {
		node.state = step.state
		group := types.AutoScalingGroup{
			HealthCheckType: &step.checkType, HealthCheckGracePeriod: &step.grace,
			Instances: []types.Instance{{InstanceId: new("i-1"), LifecycleState: types.LifecycleStateInService}},
		}
		if got := h.unhealthy(group, attached, now); len(got) != step.want {
			t.Errorf("%s: the group replaces %v", step.name, got)
		}
	}
}

// The server has Go's default cipher suites, as an API server has.
func TestAClassicLoadBalancerFindsAnAPIServerHealthyOnlyByTCP(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	for protocol, want := range map[string]bool{"TCP": true, "SSL": false} {
		check := classictypes.HealthCheck{Target: new(protocol + ":" + strconv.Itoa(int(at.Port()))), Timeout: new(int32(5))}
		if got := checkClassic(t.Context(), check, at.Addr()); got != want {
			t.Errorf("the check by %s passes: %v", protocol, got)
		}
	}
}

func TestAnEmptyListenerPutsAZoneWithoutTargetsIntoDNS(t *testing.T) {
	s := balancers{
		groups: map[string]*targetGroup{"api": {targets: map[string]*target{"i-1": {zone: "a", state: healthy}}}, "controller": {}},
		all: []balancer{{
			dnsName: "nlb", listeners: map[int32]string{443: "api"},
			nodes: map[string]netip.Addr{"a": netip.MustParseAddr("192.0.2.1"), "b": netip.MustParseAddr("192.0.2.2")},
		}},
	}
	before := s.leadsToDeadAddress()
	s.all[0].listeners[3988] = "controller"
	withListener := s.leadsToDeadAddress()
	s.all[0].crossZone = true
	if withCrossZone := s.leadsToDeadAddress(); before || !withListener || withCrossZone {
		t.Errorf("before: %v; with the listener: %v; with cross-zone load balancing: %v", before, withListener, withCrossZone)
	}
}
