package rehearse

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

func TestWhereARehearsalStarts(t *testing.T) {
	members := func(n uint8) []plan.Start {
		return []plan.Start{{State: plan.State{ControlPlane: plan.ControlPlaneNodes{GossipKnown: n}}}}
	}
	for _, tt := range []struct {
		name string
		dns  cluster.DNSType
		plan *plan.Plan
		want cluster.DNSMode
	}{
		{"a plan that begins in gossip", cluster.DNSPrivate, &plan.Plan{Problem: plan.Problem{From: cluster.Gossip, Starts: members(3)}}, cluster.Gossip},
		{"a plan that begins in hybrid", cluster.DNSPrivate, &plan.Plan{Problem: plan.Problem{From: cluster.Hybrid, Starts: members(3)}}, cluster.Hybrid},
		{"None that the control plane has not heard of yet", cluster.DNSNone, &plan.Plan{Problem: plan.Problem{From: cluster.None, Starts: members(2)}}, cluster.Hybrid},
		{"None with workers of before", cluster.DNSNone, &plan.Plan{Problem: plan.Problem{From: cluster.None, Starts: members(0)}}, cluster.None},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Config{Cluster: &cluster.Cluster{Name: "t.k8s.local", DNSType: tt.dns}, Plan: tt.plan}.StartMode()
			if got != tt.want {
				t.Errorf("starts in %s, want %s", got, tt.want)
			}
		})
	}
}

// halfWay is a cluster whose group a has its canary, while b is untouched.
func halfWay() Config {
	both := plan.ClassSet(plan.Gossip, plan.None)
	return Config{
		Cluster: &cluster.Cluster{Groups: []cluster.Group{{Name: "a", Role: cluster.RoleNode, MinSize: 1}, {Name: "b", Role: cluster.RoleNode, MinSize: 1}}},
		Plan: &plan.Plan{Problem: plan.Problem{Starts: []plan.Start{{State: plan.State{RunningWorkers: both, WorkerTemplates: both}}}, Groups: []plan.Group{
			{Name: "a", Role: cluster.RoleNode, Live: map[string]int{"gossip": 4, "none": 1}},
			{Name: "b", Role: cluster.RoleNode, Live: map[string]int{"gossip": 1}},
		}}},
		Audit: &audit.Report{Groups: []audit.Group{
			{Name: "a", Path: cloud.BootAddresses}, {Name: "b", Path: cloud.BootGossip},
		}},
	}
}

func TestALabHasAWorkerOfEachClassThatLives(t *testing.T) {
	c := halfWay()
	got := c.labConfig()
	if diff := cmp.Diff(map[string][]lab.Template{"a": {lab.TemplateGossip, lab.TemplateNone}, "b": {lab.TemplateGossip}}, got.LaunchedWith); diff != "" {
		t.Errorf("born (-want +got):\n%s", diff)
	}
	if n := got.Cluster.Size(cluster.RoleNode); n != 3 || c.nextTemplate("a") != lab.TemplateNone || c.nextTemplate("b") != lab.TemplateGossip {
		t.Errorf("%d workers, templates %s and %s; want 3, none and gossip", n, c.nextTemplate("a"), c.nextTemplate("b"))
	}
}

func TestAFaultWaitsForTheFirstWorkerAfterACanary(t *testing.T) {
	layout := lab.Layout{Nodes: []lab.Node{{Name: "a-1", Group: "a", Role: identity.Worker}, {Name: "a-2", Group: "a", Role: identity.Worker}}}
	canary := reconcile.Action{Group: "a", Node: "a-1-g2", Canary: true}
	got := []string{
		replacedWorker(layout, plan.StepCanary, canary),
		replacedWorker(layout, plan.StepRollWorkers, reconcile.Action{Group: "a", Node: "a-2-g2"}),
		replacedWorker(lab.Layout{Nodes: layout.Nodes[:1]}, plan.StepCanary, canary),
	}
	if want := []string{"", "a-2", "a-1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
