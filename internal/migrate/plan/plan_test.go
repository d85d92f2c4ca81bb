package plan

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

func TestWithTemporaryChangesEachWorkerIsReplacedOnce(t *testing.T) {
	pl := MustPlan(t, Gossiping(3, 20))
	want := []string{
		"expose", "prove", "keep-dns-controller", "add-policy", "set-none", "update-workers", "canary", "roll-workers",
		"update-control-plane", "remove-policy", "remove-dns-controller", "roll-control-plane", "scrub",
	}
	if diff := cmp.Diff(want, StepNames(pl)); diff != "" {
		t.Errorf("steps differ (-want +got):\n%s", diff)
	}
	if want := (Replacements{MaxPerWorker: 1, Workers: 20, ControlPlane: 3, Total: 23}); pl.Replaced != want {
		t.Errorf("replaced %+v, want %+v", pl.Replaced, want)
	}
	if got := pl.Certificate.WorstMargin; got != 1 {
		t.Errorf("worst margin %d, want 1", got)
	}
	if diff := cmp.Diff(Invariants(), pl.Certificate.Invariants); diff != "" {
		t.Errorf("the certificate does not name every invariant:\n%s", diff)
	}
	if pl.Certificate.States < 500 {
		t.Errorf("proven in %d states; that cannot be all", pl.Certificate.States)
	}
}

func TestWithoutTemporaryChangesWorkersAreReplacedTwice(t *testing.T) {
	p := Gossiping(3, 20)
	p.NoTemporaryChanges = true
	pl := MustPlan(t, p)
	want := []string{
		"expose", "prove", "update-workers-held", "canary", "roll-workers", "set-none", "update-control-plane",
		"canary", "roll-workers", "roll-control-plane", "remove-dns-controller", "scrub",
	}
	if diff := cmp.Diff(want, StepNames(pl)); diff != "" {
		t.Errorf("steps differ (-want +got):\n%s", diff)
	}
	if pl.Replaced.MaxPerWorker != 2 || pl.Replaced.Workers != 40 {
		t.Errorf("replaced %+v, want each of 20 workers twice", pl.Replaced)
	}
}

func TestPlans(t *testing.T) {
	for name, test := range map[string]struct {
		problem *Problem
		want    string // steps, or "refused: " and the beginning of the reason
	}{
		"hybrid needs a worker replaced once and updates the control plane's launch templates": {
			problem: With(Gossiping(3, 3), func(p *Problem) { p.To = cluster.Hybrid }),
			want:    "expose prove add-policy update-control-plane canary roll-workers remove-policy",
		},
		"from hybrid to none no bridge is needed": {
			problem: With(Gossiping(3, 3), func(p *Problem) { p.From = cluster.Hybrid }).Starting(func(s *State) {
				s.WorkerTemplates, s.RunningWorkers, s.WorkersCanListInstances, s.NLBServesKopsController = ClassSet(Hybrid), ClassSet(Hybrid), false, true
			}),
			want: "prove set-none update-control-plane canary roll-workers roll-control-plane remove-dns-controller scrub",
		},
		"a cluster that is where it should be needs nothing": {
			problem: Gossiping(3, 3).Starting(func(s *State) {
				*s = State{SpecDNSNone: true, ControlPlaneTemplateNoGossip: true, ControlPlane: ControlPlaneNodes{NoGossipKnown: 3}, WorkerTemplates: ClassSet(None), RunningWorkers: ClassSet(None), NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true}
			}),
			want: "",
		},
		"templates without any address are repaired before anything else": {
			problem: Gossiping(3, 3).Starting(func(s *State) {
				s.WorkerTemplates, s.WorkersCanListInstances, s.NLBServesKopsController = ClassSet(Unresolved), false, true
			}),
			want: "prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub",
		},
		"a classic load balancer gets a network one beside it": {
			problem: With(WithoutBalancer(3, 2), func(p *Problem) { p.CreateBalancer = true }).Starting(func(s *State) { s.ClassicLBExists = true }),
			want:    "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub drop-classic",
		},
		"no load balancer and none to be made is refused": {
			problem: WithoutBalancer(3, 2),
			want:    "refused: the cluster has no load balancer that workers could use",
		},
		"no load balancer and a list of addresses is a plan, even with one control-plane node": {
			problem: With(WithoutBalancer(1, 2), func(p *Problem) { p.Endpoints = Addresses }),
			want:    "hold-addresses serve prove keep-dns-controller add-policy set-none add-agent update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub",
		},
		"a list beside a classic load balancer gives external clients another before the classic one goes": {
			problem: WithClassic(Kops),
			want:    "make-balancer hold-addresses serve prove keep-dns-controller add-policy set-none add-agent update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub drop-classic",
		},
		"a list beside a classic load balancer is refused where no other may be made": {
			problem: With(WithClassic(Kops), func(p *Problem) { p.CreateBalancer = false }),
			want:    "refused: kOps refuses None with a Classic Load Balancer; add an NLB",
		},
		"a list in a lab leaves external clients the classic load balancer": {
			problem: WithClassic(Lab),
			want:    "hold-addresses serve prove set-none add-agent update-workers canary roll-workers update-control-plane roll-control-plane remove-dns-controller narrow close-ports scrub",
		},
		"one control-plane node and a load balancer is a plan": {
			problem: Gossiping(1, 2),
			want:    "expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub",
		},
		"Terraform applies target by target and needs no bridge": {
			problem: With(Gossiping(3, 3), func(p *Problem) { p.Via = Terraform }),
			want:    "expose prove set-none update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane narrow scrub",
		},
		"the lab does what it is told and needs no bridge": {
			problem: With(Gossiping(3, 3), func(p *Problem) { p.Via = Lab }),
			want:    "expose prove set-none update-workers canary roll-workers update-control-plane roll-control-plane remove-dns-controller narrow close-ports scrub",
		},
		"hybrid with a list is for the lab": {
			problem: With(WithoutBalancer(3, 3), func(p *Problem) { p.To, p.Endpoints, p.Via = cluster.Hybrid, Addresses, Lab }).
				Starting(func(s *State) { s.ControlPlaneOldNodeup = false }),
			want: "hold-addresses serve prove add-agent update-workers canary roll-workers narrow",
		},
		"back from hybrid to gossip": {
			problem: With(Gossiping(3, 3), func(p *Problem) { p.From, p.To, p.Endpoints = cluster.Hybrid, cluster.Gossip, Balancer }).Starting(func(s *State) {
				s.WorkerTemplates, s.RunningWorkers, s.WorkersCanListInstances, s.NLBServesKopsController, s.OldTemplateVersionsExist = ClassSet(Hybrid), ClassSet(Hybrid), false, true, true
			}),
			want: "refused: gossip needs cloud permissions that the workers do not have",
		},
		"half-way to hybrid a rollback to gossip is possible": {
			problem: With(Gossiping(3, 3), func(p *Problem) { p.To = cluster.Gossip }).Starting(func(s *State) {
				s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController, s.OldTemplateVersionsExist = ClassSet(Hybrid), ClassSet(Gossip, Hybrid), true, true
			}),
			want: "restore-workers roll-workers",
		},
	} {
		t.Run(name, func(t *testing.T) {
			pl := MustFind(t, test.problem)
			got := strings.Join(StepNames(pl), " ")
			if pl.Refused != nil {
				got = "refused: " + pl.Refused.Why
			}
			if got != test.want && !(strings.HasPrefix(test.want, "refused: ") && strings.HasPrefix(got, test.want)) {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

// External clients losing the API during a run does not block a rollback of the nodes.
func TestLostLoadBalancerStillAllowsRollback(t *testing.T) {
	pl := MustPlan(t, WithClassic(Kops))
	n := slices.Index(StepNames(pl), "add-policy") + 1
	now, _ := CarriedOut(t, pl, n)
	now.ClassicLBExists, now.NLBServesAPI = false, false
	way, err := pl.FindRollback(t.Context(), []State{now}, n, 0)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(way.Excused, ExternalClients.String()) {
		t.Errorf("excused %q; want it said that external clients have no address", way.Excused)
	}
}

func TestExcusedViolationsAreDescribed(t *testing.T) {
	pl := MustPlan(t, Gossiping(3, 3).Starting(func(s *State) {
		s.WorkerTemplates, s.WorkersCanListInstances, s.NLBServesKopsController = ClassSet(Unresolved), false, true
	}))
	want := "a worker with no API address cannot join: it requests its configuration from a name that does not resolve"
	if !slices.Contains(pl.Certificate.Excused, want) {
		t.Errorf("excused %q, want %q among them", pl.Certificate.Excused, want)
	}
}

func TestAgainReturnsTheCommandForTheSamePlan(t *testing.T) {
	for name, test := range map[string]struct {
		problem *Problem
		want    string
	}{
		"as it is by default":        {Gossiping(3, 3), "muster plan cluster atlas --state s3://x --to none -o plan.yaml"},
		"with all that was asked":    {&Problem{To: cluster.Hybrid, Via: Terraform, Endpoints: Addresses, NoTemporaryChanges: true, MaxAway: 3}, "muster plan cluster atlas --state s3://x --to hybrid --via terraform --endpoints list --no-bridge --max-away 3 -o plan.yaml"},
		"of a lab from its manifest": {withVia(Gossiping(3, 3), Lab), "muster plan -f MANIFEST --to none --via lab -o plan.yaml"},
	} {
		if got := test.problem.ReplanCommand(shell.Target{Name: "atlas", State: "s3://x"}).String(); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestARefusalTellsWhereTheDirectWayLosesANode(t *testing.T) {
	r := MustFind(t, WithoutBalancer(3, 2)).Refused
	if r == nil {
		t.Fatal("not refused")
	}
	if r.Invariant != "boot" {
		t.Errorf("invariant %q, want boot", r.Invariant)
	}
	last := r.Trace[len(r.Trace)-1]
	if want := "from a name that does not resolve -> it never joins"; !strings.HasSuffix(last, want) {
		t.Errorf("the trace ends %q, want %q", last, want)
	}
}

func TestWhatWasNotObservedIsExploredBothWays(t *testing.T) {
	p := Gossiping(3, 3)
	healthy, dead := p.Starts[0].State, p.Starts[0].State
	dead.NLBServesAPI = false
	p.Starts = []Start{
		{State: healthy, Assumes: []string{"the API answers through the load balancer"}},
		{State: dead, Assumes: []string{"the API does not answer through the load balancer"}},
	}
	pl := MustPlan(t, p)
	if StepNames(pl)[0] != "expose" {
		t.Errorf("steps %q; want the plan to begin with the gate that settles it", StepNames(pl))
	}

	// Where no gate stands before the difference, it decides.
	p = Gossiping(3, 3)
	seen, gone := p.Starts[0].State, p.Starts[0].State
	gone.DNSControllerDeployed = false
	seen.WorkersCanListInstances, gone.WorkersCanListInstances = true, true
	seen.NLBExists, seen.NLBServesAPI = true, true
	gone.NLBExists, gone.NLBServesAPI = false, false
	p.Starts = []Start{{State: seen, Assumes: []string{"there is a network load balancer"}}, {State: gone, Assumes: []string{"there is none"}}}
	pl = MustFind(t, p)
	if pl.Refused != nil && !slices.Contains(pl.Refused.Settle, "there is a network load balancer") {
		t.Errorf("refused without naming what would settle it: %+v", pl.Refused)
	}
}

func TestEveryRollbackEndsInTheInitialState(t *testing.T) {
	p := Gossiping(3, 20)
	pl := MustPlan(t, p)
	if len(pl.Rollbacks) != len(pl.Steps) {
		t.Fatalf("%d ways back for %d steps", len(pl.Rollbacks), len(pl.Steps))
	}
	for i, b := range pl.Rollbacks {
		last := i == len(pl.Rollbacks)-1
		if (b.WhyImpossible != "") != last {
			t.Errorf("after step %d (%s): none %q; want only scrub to have no rollback", i+1, pl.Steps[i].ID, b.WhyImpossible)
			continue
		}
		if last {
			continue
		}
		all := append(IDs(pl.Steps)[:i+1:i+1], b.Steps...)
		steps := p.stepsOf(t, all)
		if v := mustCheck(t, p, steps); len(v) > 0 {
			t.Errorf("after step %d the rollback %q violates %+v", i+1, b.Steps, v[0])
		}
		w := p.walkSteps(t.Context(), steps, true)
		if !isRestored(p.firstStartState(), w.end.runs[0].nominal) {
			t.Errorf("after step %d the rollback %q ends in %+v", i+1, b.Steps, w.end.runs[0].nominal)
		}
	}
}

func TestMoreWorkersMakeNoMoreStates(t *testing.T) {
	few, many := MustPlan(t, Gossiping(3, 2)), MustPlan(t, Gossiping(3, 5000))
	if few.Certificate.States != many.Certificate.States {
		t.Errorf("%d states with 2 workers, %d with 5000", few.Certificate.States, many.Certificate.States)
	}
	if diff := cmp.Diff(StepNames(few), StepNames(many)); diff != "" {
		t.Errorf("other steps:\n%s", diff)
	}
}
