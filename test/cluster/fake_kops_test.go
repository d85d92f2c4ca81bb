//go:build kops

package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// The fake that quick tests use makes the same difference to a cluster as the real kOps, by each update that plans have.
func TestMigrationUpdatesAreTheSameWithTheFake(t *testing.T) {
	fixture.UseRealKops(t)
	trace := func(name string, kops func(*setup, ...string)) (states []string) {
		t.Run(name, func(t *testing.T) {
			s := loadSetup(t, "gossip-1.35")
			s.realKops()
			update := func(flags ...string) {
				kops(s, append([]string{"update", "cluster", "--name", s.name, "--create-kube-config=false", "--yes"}, flags...)...)
				states = append(states, fmt.Sprintln(flags)+s.discovery())
			}
			if err := s.operator().Expose(s.Context(), cloud.Exposure{Balancer: s.observe().Cloud.LoadBalancers[0].ID}); err != nil {
				t.Fatal(err)
			}
			update("--instance-group-roles=node", "--lifecycle-overrides=IAMRolePolicy=ExistsAndWarnIfChanges")
			s.do(0, "edit", "cluster", "--set", "spec.topology.dns.type=None", "--yes")
			update("--instance-group-roles=node")
			update("--instance-group-roles=control-plane")
			update()
		})
		return states
	}
	want := trace("real", func(s *setup, args ...string) { s.kops(args...) })
	got := trace("fake", func(s *setup, args ...string) {
		if out := new(strings.Builder); kopstest.Main(args, out, out) != 0 {
			s.Fatal(out)
		}
	})
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-real +fake):\n%s", diff)
	}
}

// discovery describes what decides how a cluster's nodes find their control plane.
func (s *setup) discovery() string {
	s.Helper()
	seen := s.observe()
	var b strings.Builder
	fmt.Fprintf(&b, "kOps %s, dns-controller %s\n", seen.Version, seen.HasDNSController())
	for _, g := range seen.Cloud.Groups {
		boot, first := g.Template.Boot, g.Living()[0]
		fmt.Fprintf(&b, "%s: kOps %s by %s, servers %v, gossip %v, instances %s\n", g.Name, boot.KopsVersion, bootconfig.Path(boot), boot.Servers, seen.Configs[g.Name].Gossip, first.Generation)
		if g.Role == cluster.RoleNode {
			fmt.Fprintf(&b, "  API at %v, an old one lacks: %v\n", boot.APIServerIPs, kopstest.AuthorizeBoot(seen.Cloud, g, kopstest.UserData(g, first)))
		}
	}
	for _, lb := range seen.Cloud.LoadBalancers {
		for _, l := range lb.Listeners {
			fmt.Fprintf(&b, "%s:%d %s, %d targets checked by %s\n", lb.Name, l.Port, l.Protocol, len(l.Targets), l.Check)
		}
	}
	fmt.Fprintln(&b, "gossip's port is open:", seen.Cloud.Network.Allows(cloud.PartyWorkers, cloud.PartyControlPlane, "tcp", 3999))
	return b.String()
}
