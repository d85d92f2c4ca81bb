package audit

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestVerdictsOnRealClusters(t *testing.T) {
	tests := []struct {
		sample   string
		joinable Joinable
		path     cloud.BootPath
		broken   string
		findings []string // as outlooks returns them
	}{
		{"gossip-1.35", Joins, cloud.BootGossip, "",
			[]string{"MU101 kOps 1.37 none", "MU102 nothing hybrid", "MU201 nothing hybrid", "MU202 nothing hybrid", "MU205 nothing hybrid",
				"MU310 nothing none", "MU311 nothing none", "MU324 nothing none", "MU402 nothing none"}},
		{"hybrid-1.36-empty-endpoints", DoesNotJoin, cloud.BootName, LinkEndpoints,
			[]string{"MU101 kOps 1.37 none",
				"MU310 nothing none", "MU311 nothing none", "MU313 nothing none", "MU324 nothing none", "MU402 nothing none", "MU501 new nodes stays"}},
		{"hybrid-1.36", Joins, cloud.BootAddresses, "",
			[]string{"MU101 kOps 1.37 none",
				"MU310 nothing none", "MU311 nothing none", "MU313 nothing none", "MU324 nothing none", "MU402 nothing none"}},
		{"none-1.36", Joins, cloud.BootAddresses, "", nil},
		{"gossip-1.35-classic-lb", Joins, cloud.BootGossip, "",
			[]string{"MU101 kOps 1.37 none", "MU201 nothing none", "MU202 nothing none", "MU205 nothing none",
				"MU310 nothing none", "MU311 nothing none", "MU324 nothing none", "MU402 nothing none", "MU601 nothing none"}},
		{"gossip-1.35-no-lb", Joins, cloud.BootGossip, "",
			[]string{"MU101 kOps 1.37 none", "MU201 nothing none", "MU202 nothing none", "MU205 nothing none",
				"MU310 nothing none", "MU311 nothing none", "MU324 nothing none", "MU402 nothing none", "MU602 the migration stays", "MU603 nothing stays"}},
	}
	for _, tt := range tests {
		t.Run(tt.sample, func(t *testing.T) {
			r := Run(sample(t, tt.sample), nil)
			for _, g := range r.Groups {
				t.Logf("%s: %s by %s, broken %q", g.Name, g.Joinable, g.Path, g.BrokenLink)
				for _, l := range g.Evidence {
					t.Logf("  %-24s %-8s %s", l.Name, l.State, l.Detail)
				}
				if strings.HasPrefix(g.Name, "control-plane") && g.Joinable != Joins {
					t.Errorf("control plane %s %s at %s", g.Name, g.Joinable, g.BrokenLink)
				}
			}
			g := groupNamed(t, r, "nodes-us-east-1a")
			if g.Joinable != tt.joinable || g.Path != tt.path || g.BrokenLink != tt.broken {
				t.Errorf("workers: %s by %s, broken %q; want %s by %s, broken %q", g.Joinable, g.Path, g.BrokenLink, tt.joinable, tt.path, tt.broken)
			}
			if diff := cmp.Diff(tt.findings, outlooks(r)); diff != "" {
				t.Errorf("findings (-want +got):\n%s", diff)
			}
			for _, f := range r.Findings {
				t.Logf("%s %-8s %s: %s", f.ID, f.Severity, f.Subject, f.Observed)
			}
		})
	}
}

// TestFindingsOfARealClusterAreResolvedByTheirDNSMode compares the same cluster as kOps
// built it in gossip, in hybrid and in None.
func TestFindingsOfARealClusterAreResolvedByTheirDNSMode(t *testing.T) {
	before := Run(sample(t, "gossip-1.35"), nil)
	hybrid, none := ids(Run(sample(t, "hybrid-1.36"), nil)), ids(Run(sample(t, "none-1.36"), nil))
	for _, f := range before.Findings {
		inHybrid, inNone := slices.Contains(hybrid, f.ID), slices.Contains(none, f.ID)
		if want := f.ResolvedBy == cluster.None; inHybrid != want || inNone != (f.ResolvedBy == Unresolved) {
			t.Errorf("%s is said to be gone after %s; there in hybrid: %v, in none: %v", f.ID, f.ResolvedBy, inHybrid, inNone)
		}
	}
}

func TestAPermissionThatNodesNeedIsNotCalledUnneeded(t *testing.T) {
	r := Run(sample(t, "gossip-1.35"), nil)
	f := r.Findings[slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == "MU202" })]
	unneeded, wider, _ := strings.Cut(f.Observed, "needed, but on fewer resources")
	if strings.Contains(unneeded, "s3:Get*") || !strings.Contains(wider, "s3:Get*") {
		t.Errorf("MU202 says %q; workers that gossip do not boot without s3:Get*", f.Observed)
	}
}

func TestAClassicLoadBalancerIsLeftToThePlan(t *testing.T) {
	r := Run(sample(t, "gossip-1.35-classic-lb"), nil)
	f := r.Findings[slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == "MU601" })]
	if len(r.Blockers()) > 0 || !strings.HasPrefix(f.Next, "the plan creates an NLB beside it") {
		t.Errorf("blockers %v, advice %q", r.Blockers(), f.Next)
	}
}
