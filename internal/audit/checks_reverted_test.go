package audit

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// dnsTypeReverted sets the spec to gossip, and the workers' node configuration to None.
func dnsTypeReverted(in *Input) {
	in.Spec.DNSType = cluster.DNSPrivate
	in.Inspection.LastUpdate.NodeConfigs = map[string][]byte{workers: []byte("usesLegacyGossip: false\nusesNoneDNS: true\n")}
}

func revertedFindings(in Input) []Finding {
	return slices.DeleteFunc(Run(in, nil).Findings, func(f Finding) bool { return f.ID != specReverted })
}

func TestAMigratedClusterWithGossipInItsSpecIsBlocked(t *testing.T) {
	in := withUnappliedEdits(t, "none-1.36", "type: None", "type: Private")
	r := Run(in, nil)
	if want := append([]string{specReverted}, ids(Run(withUnappliedEdits(t, "none-1.36"), nil))...); !slices.Equal(slices.Sorted(slices.Values(ids(r))), slices.Sorted(slices.Values(want))) {
		t.Errorf("findings %v; want %v", ids(r), want)
	}
	f := r.Findings[0]
	if r.DNSMode != cluster.None || f.Severity != Critical || !f.IsBlocker() || !strings.Contains(f.Next, "kops edit cluster --name atlas.k8s.local --set spec.topology.dns.type=None.") {
		t.Errorf("%s: %+v", r.DNSMode, f)
	}
	for _, release := range []kops.Release{kops.Release136, kops.Release137} {
		if got := ReadyFor(in, r, release); got.Ready || got.Plan != "" || len(got.Blockers) != 1 || !strings.HasPrefix(got.Blockers[0], specReverted) {
			t.Errorf("%s: %+v", release, got)
		}
	}
	for to, want := range map[cluster.DNSMode]int{cluster.None: 1, cluster.Hybrid: 1, cluster.Gossip: 0} {
		if got := CheckUpgrade(in, to).Blockers; len(got) != want {
			t.Errorf("a plan to %s has the blockers %+v", to, got)
		}
	}
}

func TestEachTraceOfNoneShowsARevertedSpec(t *testing.T) {
	reverted := func(run LastRun, keepConfigs bool) Input {
		in := withUnappliedEdits(t, "none-1.36", "type: None", "type: Public")
		if in.Inspection.LastRun = run; !keepConfigs {
			in.Inspection.LastUpdate.NodeConfigs = nil
		}
		return in
	}
	ended := time.Date(2026, 9, 1, 0, 0, 0, 0, time.UTC)
	updated := func(launched time.Time) Input {
		in := withUnappliedEdits(t, "hybrid-1.36")
		in.Inspection.LastRun.ReachedNone = ended
		for _, g := range in.Cloud.Groups {
			for i := range g.Instances {
				g.Instances[i].Launched = launched
			}
		}
		return in
	}
	for name, tt := range map[string]struct {
		in   Input
		want string
	}{
		"completed spec":               {reverted(LastRun{}, false), "cluster-completed.spec has None"},
		"nodes after an update":        {updated(ended.Add(-time.Hour)), "was migrated to None on 2026-09-01: an update has applied that"},
		"nodes that gossip again":      {updated(ended.Add(time.Hour)), ""},
		"rollback under way":           {reverted(LastRun{Reverting: true}, true), ""},
		"completed spec, rolled back":  {reverted(LastRun{Reverted: true}, false), ""},
		"by hand after a rollback":     {reverted(LastRun{Reverted: true}, true), "the node configuration of"},
		"gossip":                       {withUnappliedEdits(t, "gossip-1.35"), ""},
		"hybrid":                       {withUnappliedEdits(t, "hybrid-1.36"), ""},
		"after set-none":               {withUnappliedEdits(t, "gossip-1.35", "type: Private", "type: None"), ""},
		"gossip, to Classic":           {withUnappliedEdits(t, "gossip-1.35", "class: Network", "class: Classic"), ""},
		"hybrid, back to Classic":      {withUnappliedEdits(t, "hybrid-1.36", "class: Network", "class: Classic"), "--set spec.api.loadBalancer.class=Network. "},
		"None, back to Classic gossip": {withUnappliedEdits(t, "none-1.36", "class: Network", "class: Classic", "type: None", "type: Private"), "class=Network --set spec.topology.dns.type=None. "},
	} {
		got := revertedFindings(tt.in)
		if tt.want == "" && len(got) > 0 || tt.want != "" && (len(got) != 1 || !strings.Contains(got[0].Summary(""), tt.want)) {
			t.Errorf("%s: %+v; want %q", name, got, tt.want)
		}
	}
}

func TestABoothookThatTheSpecHasLostIsReportedIfNodesNeedIt(t *testing.T) {
	preserves := func(b *cloud.BootConfig) { b.PreservesHosts = true }
	for name, tt := range map[string]struct {
		change change
		boot   func(*cloud.BootConfig)
		want   bool
	}{
		"cloud-init rewrites the file": {image(debian11), preserves, true},
		"it may":                       {image("ami-0123456789abcdef0"), preserves, true},
		"it does not":                  {image("136693071363/debian-12-amd64-20250316-2053"), preserves, false},
		"rollback":                     {both(image(debian11), func(in *Input) { in.Inspection.LastRun.Reverting = true }), preserves, false},
		"list of addresses":            {func(in *Input) { in.Spec.API.LoadBalancer = nil }, func(b *cloud.BootConfig) { b.Listed = true }, true},
		"list, and a load balancer":    {func(*Input) {}, func(b *cloud.BootConfig) { b.Listed = true }, false},
	} {
		in := healthy()
		tt.change(&in)
		tt.boot(nodes(&in).Template.Boot)
		got := revertedFindings(in)
		duplicate := slices.ContainsFunc(Run(in, nil).Findings, func(f Finding) bool { return f.ID == "MU506" && f.Subject == workers })
		if (len(got) == 1) != tt.want || tt.want && (got[0].Subject != workers || duplicate) {
			t.Errorf("%s: %+v; MU506 too: %v", name, got, duplicate)
		}
	}
}
