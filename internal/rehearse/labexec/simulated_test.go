package labexec

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// newSimulated returns a lab that simulates a cluster at the start of its plan, and its executor.
func newSimulated(t *testing.T, p plan.Problem) (*fakeLab, *Executor) {
	t.Helper()
	f := gossiping(t)
	Declare(&f.declared, p.Starts[0].State)
	for class := range p.Starts[0].State.RunningWorkers.Each {
		f.declared.Templates = map[string]lab.Template{"blue": launchTemplateOf(class), "red": launchTemplateOf(class)}
		f.replace(3)
	}
	return f, NewSimulated(f.start(t), p)
}

// replace gives the last workers, of which the very last two are one of each group, the templates of now.
func (f *fakeLab) replace(workers int) {
	for i := len(f.status.Nodes) - workers; i < len(f.status.Nodes); i++ {
		f.status.Nodes[i].LaunchedWith = f.declared.Templates[f.status.Nodes[i].Group]
	}
}

func newProblem(on cluster.Cloud, lb *cluster.LoadBalancer, ask plan.Options) plan.Problem {
	return problem.FromSpec(&cluster.Cluster{Name: "a.k8s.local", Cloud: on, API: cluster.API{LoadBalancer: lb}, Groups: []cluster.Group{
		{Name: "cp", Role: cluster.RoleControlPlane, MinSize: 1}, {Name: "blue", Role: cluster.RoleNode, MinSize: 2},
	}}, kops.Release135, ask)
}

var network = &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}

func TestAnUpdateHasKopssSideEffects(t *testing.T) {
	for _, tt := range []struct {
		via                plan.Executor
		steps              string
		lookup, controller bool
		launchedWith       lab.Template
	}{
		{plan.Kops, "update-workers", false, true, lab.TemplateHybrid},
		{plan.Kops, "update-workers-held", true, true, lab.TemplateHybrid},
		{plan.Kops, "set-none update-control-plane", false, false, lab.TemplateNone},
		{plan.Terraform, "set-none update-workers", true, true, lab.TemplateNone},
	} {
		f, e := newSimulated(t, newProblem(cluster.AWS, network, plan.Options{Via: tt.via}))
		for step := range strings.FieldsSeq(tt.steps) {
			carry(t, e, plan.StepID(step))
		}
		if d := f.declared; d.Lookup != tt.lookup || d.Controller != tt.controller || d.Templates["red"] != tt.launchedWith {
			t.Errorf("declared %+v; want %+v", d, tt)
		}
	}
}

// A need that a lab never meets would fail the rehearsal of a sound plan.
func TestASimulatedClusterMeetsThePreconditionsOfEveryPlan(t *testing.T) {
	asks := []plan.Options{
		{CreateBalancer: true}, {NoTemporaryChanges: true}, {To: cluster.Hybrid}, {Via: plan.Terraform}, {Via: plan.Lab}, {Endpoints: plan.Addresses},
	}
	steps := 0
	for _, on := range []cluster.Cloud{cluster.AWS, cluster.OpenStack} {
		for _, lb := range []*cluster.LoadBalancer{nil, network, {Class: cluster.LoadBalancerClassic}} {
			for _, ask := range asks {
				t.Run(fmt.Sprint(on, lb, ask), func(t *testing.T) { steps += follow(t, newProblem(on, lb, ask)) })
			}
		}
	}
	if steps == 0 {
		t.Error("no plan was found")
	}
}

func TestASimulatedClusterFollowsAPlanThatPreservesTheHostsBlock(t *testing.T) {
	spec := &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, API: cluster.API{LoadBalancer: network}, Groups: []cluster.Group{
		{Name: "cp", Role: cluster.RoleControlPlane, MinSize: 1}, {Name: "blue", Role: cluster.RoleNode, MinSize: 2, Image: "debian-11-amd64-1"},
	}}
	with, without := problem.FromSpec(spec, kops.Release135, plan.Options{}), newProblem(cluster.AWS, network, plan.Options{})
	if got, want := follow(t, with), follow(t, without)+1; got != want {
		t.Errorf("%d steps; want %d", got, want)
	}
}

// follow carries out the plan for a problem, checks the needs of its steps, and counts them.
func follow(t *testing.T, p plan.Problem) int {
	found, err := plan.Find(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	f, e := newSimulated(t, p)
	var done []plan.StepID
	for _, s := range found.Steps {
		w, errObserve := e.ObserveCluster(t.Context())
		states, errStates := p.CompleteStates(done, "", w.States)
		needs, err := p.Preconditions(s.ID, states)
		if err := errors.Join(errObserve, errStates, err); err != nil || slices.ContainsFunc(needs, func(n plan.Precondition) bool { return n.Met != cloud.Yes }) {
			t.Fatalf("%s after %s: %v, %v", s.ID, done, needs, err)
		}
		carry(t, e, s.ID)
		f.mu.Lock()
		f.replace(map[plan.StepID]int{plan.StepCanary: 2, plan.StepRollWorkers: 3}[s.ID])
		if s.ID == plan.StepRollControlPlane && f.declared.Quiet {
			for _, n := range f.status.Nodes[:3] {
				delete(n.Components, lab.Peer)
			}
		}
		f.mu.Unlock()
		done = append(done, s.ID)
	}
	return len(done)
}

func TestActionsNameMustersBinariesOnlyInAPlanForALab(t *testing.T) {
	for via, want := range map[plan.Executor]string{
		plan.Kops:      "replace it with a node without gossip",
		plan.Terraform: "replace it with a node without gossip",
		plan.Lab:       "replace muster-peer with muster-agent",
	} {
		f, e := newSimulated(t, newProblem(cluster.AWS, network, plan.Options{Via: via}))
		f.mu.Lock()
		f.declared.Quiet = true
		f.mu.Unlock()
		actions, err := e.Actions(t.Context(), plan.Planned{ID: plan.StepRollControlPlane})
		if err != nil || len(actions) == 0 || actions[0].What != want {
			t.Errorf("via %s: got %+v, %v; want %q first", via, actions, err, want)
		}
	}
}
