package kopsexec_test

import (
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

//tier:full
func TestOutsideAWSEveryGoldenThatGossipsLeavesGossip(t *testing.T) {
	t.Parallel()
	for _, name := range cloudtest.Goldens(t) {
		g := cloudtest.ReadGolden(t, name)
		if g.Spec.Cloud == cluster.AWS || g.Spec.UsesNoneDNS() {
			continue
		}
		if g.Spec.API.LoadBalancer == nil && path.Dir(name) == "1.36" {
			continue // it never had a worker: kOps 1.36 gives them neither addresses nor credentials to find seeds with
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := setupOn(t, g, g.Version)
				want := g.Spec.Size(cluster.RoleNode) + g.Spec.Size(cluster.RoleControlPlane)
				if g.Spec.Cloud == cluster.OpenStack {
					want += g.Spec.Size(cluster.RoleNode) // by way of hybrid
				}
				s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedDone)
				s.checkArrived(want)
			})
		})
	}
}

// Any kops edit cluster raises the generation, and so outdates every server; what they boot with is hidden.
func TestOnOpenStackAnOutdatedWorkerIsNoCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.OpenStack, "1"), "1.35.2")
		s.edit("config", "    dns: {}\n", "    loadBalancer: {type: Public}\n", "\nmetadata:\n", "\nmetadata:\n  generation: 1\n")
		if err := s.site.Kops(t.Context(), "1.35.2", "update", "cluster", "--yes"); err != nil {
			t.Fatal(err)
		}
		s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedDone)
		s.checkArrived(5)
	})
}

func TestOutsideAWSAClusterWithNoneHasNothingToDo(t *testing.T) {
	for _, name := range []string{
		"1.35/minimal_gce_dns-none", "1.36/minimal_gce_dns-none", "1.35/minimal_hetzner", "1.36/minimal_hetzner", "1.36/minimal_azure",
	} {
		t.Run(name, func(t *testing.T) {
			g := cloudtest.ReadGolden(t, name)
			synctest.Test(t, func(t *testing.T) { setupOn(t, g, g.Version).checkArrived(0) })
		})
	}
}

func TestOutsideAWSARollThatTheOperatorBeganIsFinished(t *testing.T) {
	for name, tt := range map[string]struct {
		role cluster.Role
		n    int
	}{"one worker": {cluster.RoleNode, 1}, "the control plane": {cluster.RoleControlPlane, 1}} {
		t.Run(name, func(t *testing.T) {
			onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
				s := hybridOn(t, c)
				s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
				s.byHand(tt.role, tt.n)
				if !slices.ContainsFunc(s.blockersFor137(), func(why string) bool { return strings.Contains(why, "still has outdated nodes") }) {
					t.Error("the audit misses the workers of before")
				}
				s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedDone)
				s.checkArrived(3 - tt.n)
			})
		})
	}
}

func TestOutsideAWSARunGoesOnAfterKopsDiedBetweenDeletingAndMaking(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := hybridOn(t, c)
		s.deleting = func() bool { return s.deleted > 2 }
		f := s.plan(cluster.None)
		for _, want := range []string{runstate.EndedStopped, runstate.EndedStopped, runstate.EndedDone} {
			s.runPlan(f, reconcile.Config{}, want)
		}
		s.checkArrived(3)
	})
}

//tier:full
func TestOutsideAWSACanaryThatDoesNotJoinCostsOneWorkerAndIsRolledBack(t *testing.T) {
	t.Parallel()
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		var s *elsewhere
		if c == cluster.Azure || c == cluster.OpenStack {
			s = hybridOn(t, c)
		} else {
			s = setupOn(t, gossipOn(t, c, "1"), "1.35.2")
		}
		f := s.plan(cluster.None)
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		for range 2 {
			if r := s.runPlan(f, reconcile.Config{}, runstate.EndedStopped); s.deleted != 1 || !strings.Contains(r.Why, "has not registered as a Node") {
				t.Fatalf("%d machines deleted: %s", s.deleted, r.Why)
			}
		}
		s.deleting = func() bool {
			s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
			return true
		}
		s.runPlan(f, reconcile.Config{Direction: journal.Back}, runstate.EndedRolledBack)
		if _, gossiping := s.site.Census(); gossiping != 3 || len(s.kube.Nodes()) != 3 || s.see().Version != f.KopsVersion() {
			t.Errorf("%d machines as before, nodes %s, kOps %s", gossiping, s.kube.Nodes(), s.see().Version)
		}
	})
}

func TestOutsideAWSMachinesThatKopsWouldNotKeepStopAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := hybridOn(t, cluster.Scaleway)
		s.edit("instancegroup/nodes-fr-par-1", "minSize: 2", "minSize: 1")
		s.checkRefused("nodes-fr-par-1 has 2 machines, and on scaleway kOps keeps only its minSize of 1")
	})
}

func TestOutsideAWSNoneIsNotAppliedWhileWorkersNeedGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.OpenStack, "1"), "1.35.2")
		s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
		s.checkRefused("--set spec.topology.dns.type=Private")
	})
}
