package plan

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The known hazards of kOps's documented procedure, each as its shortest trace.
func TestHazardsOfTheDocumentedWay(t *testing.T) {
	gossip, bare := Gossiping(3, 20), WithoutBalancer(3, 20)
	for name, test := range map[string]struct {
		problem *Problem
		steps   []Step
		want    Violation
	}{
		"the first reconcile takes the workers' permissions before it replaces them": {
			problem: gossip,
			steps:   gossip.kopsReconcile(),
			want: Violation{Invariant: "boot", Class: "gossip", Step: 1, Trace: []string{
				"the control plane's launch templates are those of kOps 1.36",
				"kOps removes the gossip permissions from IAM role nodes.atlas.k8s.local",
				"the autoscaler adds a worker with gossip: its IAM role lacks permissions that gossip needs at boot (to list instances, read the state store and call kms:GenerateRandom) -> it never joins",
			}},
		},
		"None set while workers gossip prunes dns-controller under them": {
			problem: gossip,
			steps:   append([]Step{gossip.setDNSTypeNoneStep()}, gossip.kopsReconcile()...),
			want: Violation{Invariant: "publisher", Class: "gossip", Step: 2, Trace: []string{
				"step 1 is done: set spec.topology.dns.type to None",
				"the control plane's launch templates no longer use gossip",
				"kOps removes the gossip permissions from IAM role nodes.atlas.k8s.local",
				"kOps adds port 3988 to the load balancer",
				"kOps removes dns-controller from its add-ons",
				"within a minute, kOps deletes dns-controller",
				"nothing updates the API's gossip records any more, and a worker with gossip in nodes-a still depends on them -> it gets a dead address when a control-plane node is replaced",
			}},
		},
		"an empty endpoint list makes templates that cannot join": {
			problem: bare,
			steps:   []Step{bare.setDNSTypeNoneStep(), bare.kopsUpdate(true)},
			want: Violation{Invariant: "boot", Class: "unresolved", Step: 2, Trace: []string{
				"step 1 is done: set spec.topology.dns.type to None",
				"the control plane's launch templates no longer use gossip",
				"kOps removes the gossip permissions from IAM role nodes.atlas.k8s.local",
				"kOps removes dns-controller from its add-ons",
				"the launch template of the first worker instance group now has no API address",
				"the autoscaler adds a worker with no API address: it requests its configuration from a name that does not resolve -> it never joins",
			}},
		},
		"the control plane first, when the way changes": {
			problem: With(Gossiping(3, 20), func(p *Problem) { p.Via = Lab }),
			steps: func() []Step {
				p := With(Gossiping(3, 20), func(p *Problem) { p.Via = Lab })
				return []Step{p.setDNSTypeNoneStep(), p.updateControlPlaneTemplatesStep(), p.rollControlPlaneStep()}
			}(),
			want: Violation{Invariant: "publisher", Class: "gossip", Step: 2, Trace: []string{
				"step 1 is done: set spec.topology.dns.type to None",
				"the control plane's launch templates no longer use gossip",
				"a node of control-plane-a fails",
				"a control-plane node is replaced by one that does not use gossip",
				"nothing updates the API's gossip records any more, and a worker with gossip in nodes-a still depends on them -> it gets a dead address when a control-plane node is replaced",
			}},
		},
		"Terraform's first pass has no address to write": {
			problem: With(WithoutBalancer(3, 20), func(p *Problem) { p.Via = Terraform }),
			steps:   []Step{bare.setDNSTypeNoneStep(), bare.terraformFirstPass()},
			want: Violation{Invariant: "boot", Class: "unresolved", Step: 2, Trace: []string{
				"step 1 is done: set spec.topology.dns.type to None",
				"the launch template of the first worker instance group now has no API address",
				"the autoscaler adds a worker with no API address: it requests its configuration from a name that does not resolve -> it never joins",
			}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			all := mustCheck(t, test.problem, test.steps)
			i := slices.IndexFunc(all, func(v Violation) bool {
				return v.Invariant == test.want.Invariant && v.Class == test.want.Class
			})
			if i < 0 {
				t.Fatalf("not found among %+v", all)
			}
			if diff := cmp.Diff(test.want, all[i]); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestTheControlPlaneFirstLosesWorkersInTheEnd(t *testing.T) {
	p := With(Gossiping(3, 20), func(p *Problem) { p.Via = Lab })
	all := mustCheck(t, p, []Step{p.setDNSTypeNoneStep(), p.updateControlPlaneTemplatesStep(), p.rollControlPlaneStep()})
	i := slices.IndexFunc(all, func(v Violation) bool { return v.Invariant == "steady" })
	if i < 0 {
		t.Fatalf("no worker loses the API: %+v", all)
	}
	last := all[i].Trace[len(all[i].Trace)-1]
	if want := "still resolves the API to addresses that no longer exist -> it has lost the API"; !strings.HasSuffix(last, want) {
		t.Errorf("the trace ends %q, want %q", last, want)
	}
}

// For each cluster with a hazard there is an order that has none, via every
// executor; without a load balancer, if one may be created.
func TestTheRepairedOrder(t *testing.T) {
	for name, make := range map[string]func() *Problem{
		"a load balancer":    func() *Problem { return Gossiping(3, 20) },
		"no load balancer":   func() *Problem { return With(WithoutBalancer(3, 20), func(p *Problem) { p.CreateBalancer = true }) },
		"no bridge, replace": func() *Problem { return With(Gossiping(3, 20), func(p *Problem) { p.NoTemporaryChanges = true }) },
	} {
		for _, via := range Executors() {
			t.Run(name+" via "+string(via), func(t *testing.T) {
				p := With(make(), func(p *Problem) { p.Via = via })
				if all := mustCheck(t, p, p.stepsOf(t, IDs(MustPlan(t, p).Steps))); len(all) > 0 {
					t.Errorf("the plan violates %+v", all)
				}
			})
		}
	}
}

// kops reconcile ends with an update that prunes (v1.36.2:cmd/kops/reconcile_cluster.go).
func TestKopsReconcileDeletesAClassicLoadBalancerThatItHasEmptied(t *testing.T) {
	p := ClassicByKops()
	steps := p.kopsReconcile()
	for _, emptied := range []bool{true, false} {
		s := p.Starts[0].State
		s.ClassicLBEmptied, s.NLBExists, s.NLBServesAPI = emptied, emptied, emptied
		for _, phase := range steps[len(steps)-1].phases {
			if next := phase.next(p, s, nil); len(next) > 0 {
				s = next[0]
			}
		}
		if s.ClassicLBExists == emptied {
			t.Errorf("emptied: %v, and still there: %v", emptied, s.ClassicLBExists)
		}
	}
}
