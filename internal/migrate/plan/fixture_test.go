package plan

import (
	"fmt"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// Gossiping returns a cluster on AWS with an NLB that serves only external clients. Every node gossips, and workers
// have the gossip permissions.
func Gossiping(members, workers int) *Problem {
	p := &Problem{
		Cluster: "atlas.k8s.local", Cloud: cluster.AWS, From: cluster.Gossip, To: cluster.None, Via: Kops, Endpoints: Balancer,
		BalancerAddresses: 3,
		Starts: []Start{{State: State{
			ControlPlane: ControlPlaneNodes{GossipKnown: uint8(members)}, WorkerTemplates: ClassSet(Gossip), RunningWorkers: ClassSet(Gossip),
			NLBExists: true, NLBServesAPI: true, WorkersCanListInstances: true, DNSControllerDeployed: true, GossipPortsOpen: true, ControlPlaneOldNodeup: true,
		}}},
	}
	for i := range members {
		p.Groups = append(p.Groups, Group{Name: fmt.Sprintf("control-plane-%c", 'a'+i), Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 1}})
	}
	p.Groups = append(p.Groups, Group{Name: "nodes-a", Role: cluster.RoleNode, Live: map[string]int{"gossip": workers}})
	return p
}

// WithoutBalancer is the same with nothing in front of the API.
func WithoutBalancer(members, workers int) *Problem {
	p := Gossiping(members, workers)
	p.BalancerAddresses = 0
	p.Starts[0].State.NLBExists, p.Starts[0].State.NLBServesAPI = false, false
	return p
}

// WithClassic returns a cluster that external clients reach through a Classic Load Balancer, and whose workers will get
// an address list.
func WithClassic(via Executor) *Problem {
	p := WithoutBalancer(3, 20).Starting(func(s *State) { s.ClassicLBExists, s.SpecHasClassic = true, via != Lab })
	p.Via, p.Endpoints, p.CreateBalancer = via, Addresses, true
	return p
}

// Starting returns p with its first start changed.
func (p *Problem) Starting(change func(s *State)) *Problem {
	change(&p.Starts[0].State)
	return p
}

func MustFind(t testing.TB, p *Problem) Plan {
	t.Helper()
	pl, err := Find(t.Context(), *p)
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func MustPlan(t testing.TB, p *Problem) Plan {
	t.Helper()
	pl := MustFind(t, p)
	if pl.Refused != nil {
		t.Fatalf("refused: %s\n%s %q", pl.Refused.Why, pl.Refused.Invariant, pl.Refused.Trace)
	}
	return pl
}

func StepNames(pl Plan) (all []string) {
	for _, s := range pl.Steps {
		all = append(all, string(s.ID))
	}
	return all
}

// stepsOf returns the steps of a plan, for the test to modify.
func (p *Problem) stepsOf(t testing.TB, ids []StepID) (steps []Step) {
	t.Helper()
	for _, id := range ids {
		found := false
		for _, s := range p.steps() {
			if s.ID == id {
				steps, found = append(steps, s), true
			}
		}
		if !found {
			t.Fatalf("no step %q", id)
		}
	}
	return steps
}

func mustCheck(t testing.TB, p *Problem, steps []Step) []Violation {
	t.Helper()
	all, err := p.findViolations(t.Context(), steps)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func ClassicByKops() *Problem {
	return With(WithClassic(Kops), func(p *Problem) { p.Endpoints = Balancer })
}

func With(p *Problem, change func(p *Problem)) *Problem {
	change(p)
	return p
}

// ServesExternalClients is exported, like the functions above, for the tests that need packages problem or explain.
var ServesExternalClients = State.servesExternalClients
