package rehearse

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// hybridCluster returns a healthy cluster in hybrid mode with groups g0, g1, ... of these sizes, and then a control plane.
func hybridCluster(sizes ...int) Config {
	hybrid := plan.ClassSet(plan.Hybrid)
	c := Config{
		Cluster: &cluster.Cluster{Name: "t.k8s.local"},
		Plan:    &plan.Plan{Problem: plan.Problem{From: cluster.Hybrid, Starts: []plan.Start{{State: plan.State{RunningWorkers: hybrid, WorkerTemplates: hybrid}}}}},
		Audit:   new(audit.Report),
	}
	for i, size := range sizes {
		name := fmt.Sprint("g", i)
		c.Cluster.Groups = append(c.Cluster.Groups, cluster.Group{Name: name, Role: cluster.RoleNode, MinSize: size, MaxSize: size})
		c.Plan.Problem.Groups = append(c.Plan.Problem.Groups, plan.Group{Name: name, Role: cluster.RoleNode, Live: map[string]int{"hybrid": size}})
		c.Audit.Groups = append(c.Audit.Groups, audit.Group{Name: name, Joinable: audit.Joins, Path: cloud.BootAddresses})
	}
	c.Cluster.Groups = append(c.Cluster.Groups, cluster.Group{Name: "cp", Role: cluster.RoleControlPlane, MinSize: 5, MaxSize: 5})
	return c
}

func groupsOf(groups, size int) []int { return slices.Repeat([]int{size}, groups) }

// simulated returns the number of nodes that the lab of a rehearsal starts, by group.
func simulated(t *testing.T, c Config) map[string]int {
	t.Helper()
	layout, err := lab.NewLayout(c.labConfig().Cluster, netip.MustParsePrefix("127.90.0.0/16"))
	if err != nil {
		t.Fatal(err)
	}
	nodes := make(map[string]int)
	for _, n := range layout.Nodes {
		nodes[n.Group]++
	}
	return nodes
}

func TestALargeClusterIsScaledDownHoweverItsWorkersAreSpread(t *testing.T) {
	for _, tt := range []struct {
		name  string
		sizes []int
		want  map[string]int
	}{
		{"1 group of 1000", groupsOf(1, 1000), map[string]int{"cp": 5, "g0": 3}},
		{"10 groups of 100", groupsOf(10, 100), map[string]int{"cp": 5, "g0": 3, "g1": 3}},
		{"200 groups of 5", groupsOf(200, 5), map[string]int{"cp": 5, "g0": 3, "g1": 3}},
		{"500 groups of 2", groupsOf(500, 2), map[string]int{"cp": 5, "g0": 2, "g1": 2}},
		{"1000 groups of 1", groupsOf(1000, 1), map[string]int{"cp": 5, "g0": 1, "g1": 1, "g2": 1, "g3": 1}},
		{"the largest group comes last", []int{1, 1, 998}, map[string]int{"cp": 5, "g0": 1, "g2": 3}},
		{"one worker more than a small cluster", []int{13}, map[string]int{"cp": 5, "g0": 3}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			full := hybridCluster(tt.sizes...)
			small, scale := full.ScaleDown()
			if diff := cmp.Diff(tt.want, simulated(t, small)); diff != "" {
				t.Errorf("simulated nodes (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(hybridCluster(tt.sizes...).Cluster.Groups, full.Cluster.Groups); diff != "" {
				t.Errorf("the caller's spec was changed (-want +got):\n%s", diff)
			}
			if want := full.Cluster.Size(cluster.RoleNode); scale.Workers != want || len(scale.Groups)+len(scale.LeftOut) != len(tt.sizes) {
				t.Errorf("reports %d workers in %d + %d groups; want %d in %d", scale.Workers, len(scale.Groups), len(scale.LeftOut), want, len(tt.sizes))
			}
			for _, g := range scale.Groups {
				if g.Simulated != tt.want[g.Name] || slices.Contains(scale.LeftOut, g.Name) {
					t.Errorf("reports %+v; want %d workers, and the group not left out", g, tt.want[g.Name])
				}
			}
		})
	}
}

func TestASmallClusterIsRehearsedAtItsOwnSize(t *testing.T) {
	for _, sizes := range [][]int{{1}, {3, 3}, {12}, groupsOf(12, 1), append(groupsOf(100, 0), 5)} {
		full := hybridCluster(sizes...)
		if got, scale := full.ScaleDown(); scale != nil || got.Cluster != full.Cluster {
			t.Errorf("groups of %v were scaled down to %+v", sizes, scale)
		}
	}
}

func TestAGroupThatDiffersIsNeverLeftOut(t *testing.T) {
	const odd, name = 150, "g150"
	broken := func(link string) audit.Verdict {
		return audit.Verdict{Joinable: audit.DoesNotJoin, Path: cloud.BootAddresses, BrokenLink: link}
	}
	for _, tt := range []struct {
		name         string
		differ       func(Config)
		launchedWith []lab.Template // default: hybrid
		template     lab.Template   // default: hybrid
		bootFailure  lab.BootFailure
	}{
		{name: "its new workers meet a closed port", bootFailure: lab.ClosedPort, differ: func(c Config) { c.Audit.Groups[odd].Verdict = broken(audit.LinkNetwork) }},
		{name: "it is broken in another way than all others", bootFailure: lab.WrongCertificate, differ: func(c Config) {
			for i := range c.Audit.Groups {
				c.Audit.Groups[i].Verdict = broken(audit.LinkNetwork)
			}
			c.Audit.Groups[odd].Verdict = broken(audit.LinkCertificate)
		}},
		{name: "it is broken in a way that a lab cannot simulate", differ: func(c Config) { c.Audit.Groups[odd].Verdict = broken(audit.LinkHash) }},
		{name: "its old workers would not survive a reboot", differ: func(c Config) {
			c.Audit.Groups[odd].Reboots = []audit.Reboot{{Verdict: broken(audit.LinkPermissions)}}
		}},
		{name: "its launch template has no address", template: lab.TemplateUnresolved, differ: func(c Config) {
			c.Plan.Problem.Starts[0].State.WorkerTemplates |= plan.ClassSet(plan.Unresolved)
			c.Audit.Groups[odd].Path = cloud.BootName
		}},
		{name: "some of its workers gossip or never joined", launchedWith: []lab.Template{lab.TemplateGossip, lab.TemplateUnresolved, lab.TemplateHybrid}, differ: func(c Config) {
			c.Plan.Problem.Starts[0].State.RunningWorkers |= plan.ClassSet(plan.Gossip, plan.Unresolved)
			c.Plan.Problem.Groups[odd].Live = map[string]int{"gossip": 1, "unresolved": 1, "hybrid": 1}
		}},
		{name: "Karpenter manages it", differ: func(c Config) { c.Cluster.Groups[odd].Karpenter = true }},
		{name: "it has its own IAM role", differ: func(c Config) { c.Cluster.Groups[odd].Profile = "own" }},
		{name: "it gets a boothook", differ: func(c Config) { c.Plan.Problem.PreserveHosts = []string{name} }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			full := hybridCluster(slices.Insert(groupsOf(200, 5), odd, 1)...)
			tt.differ(full)
			small, _ := full.ScaleDown()
			if tt.launchedWith == nil {
				tt.launchedWith = []lab.Template{lab.TemplateHybrid}
			}
			if tt.template == "" {
				tt.template = lab.TemplateHybrid
			}
			if nodes := simulated(t, small); nodes[name] != len(tt.launchedWith) || len(nodes) > 3 {
				t.Errorf("simulates %v; want %d of %s beside the control plane and one other group", nodes, len(tt.launchedWith), name)
			}
			if launchedWith := small.labConfig().LaunchedWith[name]; !slices.Equal(launchedWith, tt.launchedWith) || small.nextTemplate(name) != tt.template || small.bootFailure(name) != tt.bootFailure {
				t.Errorf("launched as %q, next as %q, with flaw %q; want %q, %q, %q", launchedWith, small.nextTemplate(name), small.bootFailure(name), tt.launchedWith, tt.template, tt.bootFailure)
			}
		})
	}
}

func TestFurtherKindsOfGroupsGetTwoWorkersEach(t *testing.T) {
	full := hybridCluster(groupsOf(10, 100)...)
	full.Cluster.Groups[5].Karpenter, full.Cluster.Groups[7].Profile, full.Plan.Problem.PreserveHosts = true, "own", []string{"g8", "g9"}
	small, _ := full.ScaleDown()
	if diff := cmp.Diff(map[string]int{"cp": 5, "g0": 3, "g5": 3, "g7": 2, "g8": 2}, simulated(t, small)); diff != "" {
		t.Errorf("simulated nodes (-want +got):\n%s", diff)
	}
}
