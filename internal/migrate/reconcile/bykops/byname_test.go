package bykops_test

import (
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/cloudtest"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// gossipOn returns a cloud's golden gossip cluster, with two workers and so many control-plane nodes.
func gossipOn(t *testing.T, c cluster.Cloud, members string) cloudtest.Golden {
	t.Helper()
	name := map[cluster.Cloud]string{
		cluster.Azure: "gossip-azure", cluster.DigitalOcean: "gossip-hetzner", cluster.GCE: "gossip-gce",
		cluster.Hetzner: "gossip-hetzner", cluster.OpenStack: "minimal_openstack", cluster.Scaleway: "minimal_scaleway",
	}[c]
	sized := func(n, role string) string { return "maxSize: " + n + "\n  minSize: " + n + "\n  role: " + role }
	return cloudtest.ReadGolden(t, "v1.36.2/"+name, "cloudProvider: hetzner", "cloudProvider: "+string(c),
		sized("1", "Node"), sized("2", "Node"), sized("1", "Master"), sized(members, "Master"))
}

var otherClouds = []cluster.Cloud{cluster.DigitalOcean, cluster.Azure, cluster.GCE, cluster.Hetzner, cluster.OpenStack, cluster.Scaleway}

// onEveryCloud runs a test on each cloud but AWS; with -short on one.
func onEveryCloud(t *testing.T, test func(t *testing.T, c cluster.Cloud)) {
	clouds := otherClouds
	if testing.Short() {
		clouds = clouds[:1]
	}
	for _, c := range clouds {
		t.Run(string(c), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, c) }) })
	}
}

// hybridOn is a scene of a cluster that kOps 1.36 made.
func hybridOn(t *testing.T, c cluster.Cloud) *elsewhere {
	t.Helper()
	if c == cluster.OpenStack {
		return sceneOn(t, cloudtest.ReadGolden(t, "v1.36.2/openstack_floatingip", "    dns: {}\n", "    loadBalancer: {type: Public}\n"), "1.36.2")
	}
	return sceneOn(t, gossipOn(t, c, "1"), "1.36.2")
}

func (s *elsewhere) checkArrived(deleted int) {
	s.t.Helper()
	if stranded, gossiping := s.site.Census(); stranded+gossiping > 0 || s.deleted != deleted {
		s.t.Errorf("%d workers without a path, %d machines of before, %d deleted; want 0, 0, %d", stranded, gossiping, s.deleted, deleted)
	}
	for _, g := range s.site.Inside().Groups {
		for _, i := range g.Instances {
			if n := s.kube.Node(i.ID); n == nil || n.Spec.Unschedulable {
				s.t.Errorf("%s takes no pods", i.ID)
			}
		}
	}
	if f := s.plan(cluster.None); len(f.Steps) > 0 {
		s.t.Errorf("there is more to do:\n%s", f.Text())
	}
	if in := s.inTheWayOf137(); len(in) > 0 {
		s.t.Errorf("in the way of kOps 1.37: %q", in)
	}
}

func (s *elsewhere) inTheWayOf137() []string {
	in := s.see().Audit()
	in.Now = time.Now()
	return audit.ReadyFor(in, audit.Run(in, nil), cluster.Release137).InTheWay
}

func (s *elsewhere) checkRefused(says string) {
	s.t.Helper()
	s.checkRefusedFor(plan.Options{}, says)
}

func (s *elsewhere) checkRefusedFor(ask plan.Options, says string) {
	s.t.Helper()
	p, _, err := s.see().Problem(ask)
	if err != nil {
		s.t.Fatal(err)
	}
	if found, err := plan.Find(s.t.Context(), p); err != nil || found.Refused == nil || !strings.Contains(found.Refused.Why, says) {
		s.t.Errorf("%+v, %v; want a refusal that says %q", found.Refused, err, says)
	}
}

func TestElsewhereAClusterOfKops135LeavesGossip(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := sceneOn(t, gossipOn(t, c, "3"), "1.35.2")
		want := 5
		switch c {
		case cluster.Azure:
			s.checkRefused("--instance-group-roles=control-plane --force")
			s.byHand(cluster.RoleControlPlane, 3)
			want += 2 // workers that need gossip go by way of hybrid
		case cluster.OpenStack:
			s.checkRefused("--create-balancer")
			want += 2
		}
		s.carry(s.plan(cluster.None), reconcile.Config{}, reconcile.EndedDone)
		s.checkArrived(want)
	})
}

func TestElsewhereEveryGoldenThatGossipsLeavesGossip(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: seven crossings; make test-clouds has them")
	}
	for _, name := range cloudtest.Goldens(t) {
		g := cloudtest.ReadGolden(t, name)
		if g.Spec.Cloud == cluster.AWS || g.Spec.UsesNoneDNS() {
			continue
		}
		if g.Spec.API.LoadBalancer == nil && path.Dir(name) == "v1.36.2" {
			continue // it never had a worker: kOps 1.36 gives them neither addresses nor credentials to find seeds with
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := sceneOn(t, g, path.Dir(name)[1:])
				want := g.Spec.Size(cluster.RoleNode) + g.Spec.Size(cluster.RoleControlPlane)
				if g.Spec.Cloud == cluster.OpenStack {
					want += g.Spec.Size(cluster.RoleNode) // by way of hybrid
				}
				s.carry(s.plan(cluster.None), reconcile.Config{}, reconcile.EndedDone)
				s.checkArrived(want)
			})
		})
	}
}

// Any kops edit cluster raises the generation, and so outdates every server; what they boot with is hidden.
func TestElsewhereOnOpenStackAnOutdatedWorkerIsNoCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := sceneOn(t, gossipOn(t, cluster.OpenStack, "1"), "1.35.2")
		s.edit("config", "    dns: {}\n", "    loadBalancer: {type: Public}\n", "\nmetadata:\n", "\nmetadata:\n  generation: 1\n")
		if err := s.site.Kops(t.Context(), "1.35.2", "update", "cluster", "--yes"); err != nil {
			t.Fatal(err)
		}
		s.carry(s.plan(cluster.None), reconcile.Config{}, reconcile.EndedDone)
		s.checkArrived(5)
	})
}

func TestElsewhereAClusterWithNoneHasNothingToDo(t *testing.T) {
	for _, name := range []string{
		"1.35.2/minimal_gce_dns-none", "1.36.2/minimal_gce_dns-none", "1.35.2/minimal_hetzner", "1.36.2/minimal_hetzner", "1.36.2/minimal_azure",
	} {
		t.Run(name, func(t *testing.T) {
			version, _, _ := strings.Cut(name, "/")
			synctest.Test(t, func(t *testing.T) { sceneOn(t, cloudtest.ReadGolden(t, "v"+name), version).checkArrived(0) })
		})
	}
}

func TestElsewhereARollThatAPersonBeganIsFinished(t *testing.T) {
	for name, tt := range map[string]struct {
		role cluster.Role
		n    int
	}{"one worker": {cluster.RoleNode, 1}, "the control plane": {cluster.RoleControlPlane, 1}} {
		t.Run(name, func(t *testing.T) {
			onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
				s := hybridOn(t, c)
				s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
				s.byHand(tt.role, tt.n)
				if !slices.ContainsFunc(s.inTheWayOf137(), func(why string) bool { return strings.Contains(why, "older generation") }) {
					t.Error("the audit misses the workers of before")
				}
				s.carry(s.plan(cluster.None), reconcile.Config{}, reconcile.EndedDone)
				s.checkArrived(3 - tt.n)
			})
		})
	}
}

func TestElsewhereARunGoesOnAfterKopsDiedBetweenDeletingAndMaking(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := hybridOn(t, c)
		s.deleting = func() bool { return s.deleted > 2 }
		f := s.plan(cluster.None)
		for _, want := range []string{reconcile.EndedStopped, reconcile.EndedStopped, reconcile.EndedDone} {
			s.carry(f, reconcile.Config{}, want)
		}
		s.checkArrived(3)
	})
}

func TestElsewhereACanaryThatDoesNotJoinCostsOneWorkerAndIsRolledBack(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		var s *elsewhere
		if c == cluster.Azure || c == cluster.OpenStack {
			s = hybridOn(t, c)
		} else {
			s = sceneOn(t, gossipOn(t, c, "1"), "1.35.2")
		}
		f := s.plan(cluster.None)
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		for range 2 {
			if r := s.carry(f, reconcile.Config{}, reconcile.EndedStopped); s.deleted != 1 || !strings.Contains(r.Why, "has not registered as a Node") {
				t.Fatalf("%d machines deleted: %s", s.deleted, r.Why)
			}
		}
		s.deleting = func() bool {
			s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
			return true
		}
		s.carry(f, reconcile.Config{Direction: report.Back}, reconcile.EndedReturned)
		if _, gossiping := s.site.Census(); gossiping != 3 || len(s.kube.Nodes()) != 3 || s.see().Version != f.KopsVersion() {
			t.Errorf("%d machines as before, nodes %s, kOps %s", gossiping, s.kube.Nodes(), s.see().Version)
		}
	})
}

func TestElsewhereMachinesThatKopsWouldNotKeepStopAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := hybridOn(t, cluster.Scaleway)
		s.edit("instancegroup/nodes-fr-par-1", "minSize: 2", "minSize: 1")
		s.checkRefused("nodes-fr-par-1 has 2 machines, and on scaleway kOps keeps only its minSize of 1")
	})
}

func TestElsewhereNoneIsNotAppliedWhileWorkersNeedGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := sceneOn(t, gossipOn(t, cluster.OpenStack, "1"), "1.35.2")
		s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
		s.checkRefused("set spec.topology.dns.type back to Private")
	})
}
