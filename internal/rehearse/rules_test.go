package rehearse

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab/fault"
)

func onALab() Config { return Config{Plan: &plan.Plan{Problem: plan.Problem{Via: plan.Lab}}} }

// perfect returns a rehearsal in which every rule is met.
func perfect() *rehearsal {
	r := &rehearsal{complete: true, cfg: onALab()}
	r.evidence = evidence.New("f", "t.k8s.local", "none")
	r.evidence.Nodes = 2
	r.evidence.Steps = []evidence.Step{{Actions: []evidence.Action{{Gates: []journal.GateResult{{Verdict: journal.Pass}}}}}}
	r.evidence.PerNode = []evidence.Worker{{
		Name:  "w",
		Paths: []probe.Figures{{Path: probe.ByName, Sent: 10}, {Path: probe.LocalBalancer, Sent: 10}},
	}}
	r.evidence.Binaries = []evidence.Binary{{Name: "muster-agent", Modules: []string{"a v1"}}}
	return r
}

// audited gives a rehearsal an audit with one finding.
func audited(id string) func(*rehearsal) {
	return func(r *rehearsal) {
		r.cfg.Audit = &audit.Report{Groups: []audit.Group{{Name: "nodes"}}, Findings: []audit.Finding{{ID: id}}}
	}
}

func TestRules(t *testing.T) {
	injected := time.Unix(100, 0)
	balancer := func(began time.Time) []probe.Sample {
		return []probe.Sample{{Path: probe.LocalBalancer, Began: began, Took: 10 * time.Millisecond, Err: "reset"}}
	}
	for _, tt := range []struct {
		name      string
		spoil     func(*rehearsal)
		failures  []probe.Sample
		gossiping []string
		breaks    string // the rule's short name; "" for none
	}{
		{name: "all held"},
		{name: "a gate stopped it", spoil: func(r *rehearsal) { r.complete = false }, breaks: "gates"},
		{name: "the audit finds what costs no node", spoil: audited("MU201")},
		{name: "a new node would not join the cluster", spoil: audited("MU501"), breaks: "joins"},
		{name: "nobody knows whether it would", spoil: audited("MU502"), breaks: "joins"},
		{name: "an old one would not come back", spoil: audited("MU503"), breaks: "joins"},
		{name: "no gate was asked", spoil: func(r *rehearsal) { r.evidence.Steps = nil }, breaks: "gates"},
		{name: "a worker was without a path", spoil: func(r *rehearsal) {
			r.evidence.PerNode[0].Losses = []probe.Loss{{Lasts: time.Second}}
		}, breaks: "steady"},
		{name: "nothing was measured on a worker", spoil: func(r *rehearsal) {
			r.evidence.PerNode = append(r.evidence.PerNode, evidence.Worker{Name: "x"})
		}, breaks: "steady"},
		{name: "a connection through a balancer failed", failures: balancer(injected), breaks: "balancer"},
		{name: "no connection through a balancer was tried", spoil: func(r *rehearsal) {
			r.evidence.PerNode[0].Paths = r.evidence.PerNode[0].Paths[:1]
		}, breaks: "balancer"},
		{name: "one was under way when a fault struck", spoil: faultAt(injected, nil), failures: balancer(injected.Add(-5 * time.Millisecond))},
		{name: "one had ended before a fault struck", spoil: faultAt(injected, nil), failures: balancer(injected.Add(-time.Second)), breaks: "balancer"},
		{name: "one began after a fault struck", spoil: faultAt(injected, nil), failures: balancer(injected.Add(time.Second)), breaks: "balancer"},
		{name: "the load balancer's path failed, which is its own business", failures: []probe.Sample{{Path: probe.LoadBalancer, Err: "reset"}}},
		{name: "the name had no address", failures: []probe.Sample{{Path: probe.ByName, Err: "api " + probe.NoAddress + " in hosts"}}, breaks: "endpoints"},
		{name: "a fault did not strike", spoil: func(r *rehearsal) { r.evidence.Fault = new(evidence.Fault) }, breaks: "fault"},
		{name: "a fault failed to strike", spoil: faultAt(injected, errors.New("no")), breaks: "fault"},
		{name: "a node still gossips", gossiping: []string{"cp"}, breaks: "gossip"},
		{name: "no node was looked at", spoil: func(r *rehearsal) { r.evidence.Nodes = 0 }, breaks: "gossip"},
		{name: "hybrid lets the control plane gossip", spoil: func(r *rehearsal) { r.cfg.Plan.Problem.To = cluster.Hybrid }, gossiping: []string{"cp"}},
		{name: "hybrid lets no worker gossip", spoil: func(r *rehearsal) {
			r.cfg.Plan.Problem.To = cluster.Hybrid
			r.evidence.PerNode[0].GossipAfter.Processes = []string{"muster-peer"}
		}, breaks: "gossip"},
		{name: "the agent links an overlay", spoil: func(r *rehearsal) { r.evidence.Binaries[0].GossipLibraries = []string{"memberlist"} }, breaks: "privilege"},
		{name: "the agent links a cloud SDK", spoil: func(r *rehearsal) { r.evidence.Binaries[0].Clouds = []string{"aws"} }, breaks: "privilege"},
		{name: "the agent was not inspected", spoil: func(r *rehearsal) { r.evidence.Binaries = nil }, breaks: "privilege"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := perfect()
			if tt.spoil != nil {
				tt.spoil(r)
			}
			var broken []string
			for _, rule := range r.evaluateRules(tt.failures, tt.gossiping) {
				if name, _, _ := strings.Cut(rule.Name, ":"); !rule.Satisfied {
					broken = append(broken, name)
				}
			}
			if got := strings.Join(broken, " "); got != tt.breaks {
				t.Errorf("broken rules %q; want %q", got, tt.breaks)
			}
		})
	}
}

// faultAt sets a fault whose injection takes 10 ms around a moment.
func faultAt(at time.Time, err error) func(*rehearsal) {
	return func(r *rehearsal) {
		r.evidence.Fault = new(evidence.Fault)
		r.injection = &fault.Injection{Began: at.Add(-time.Millisecond), Complete: at.Add(9 * time.Millisecond)}
		if err != nil {
			r.evidence.Fault.Error = err.Error()
		}
	}
}

func TestNoRuleIsMetWithoutMeasurements(t *testing.T) {
	r := &rehearsal{cfg: onALab(), evidence: evidence.New("f", "c", "none")}
	for _, rule := range r.evaluateRules(nil, nil) {
		if rule.Satisfied {
			t.Errorf("%q holds of nothing at all", rule.Name)
		}
	}
}

func TestWorkersThatNeverJoinedHadNoPath(t *testing.T) {
	for until, want := range map[int]string{0: "the end", 5: "step 5"} {
		r := perfect()
		r.unjoined = map[string]*unjoinedPeriod{"w": {until: until}}
		if got := r.apiAlwaysReachableRule(); got.Satisfied || got.Detail != "1 of 1 workers had never joined, and could not reach the API until "+want {
			t.Errorf("got %+v; want it broken until %s", got, want)
		}
	}
}

func TestOnlyARefusedPlanOrARollbackIsNotRehearsed(t *testing.T) {
	for want, pl := range map[string]plan.Plan{
		"":                 {Problem: plan.Problem{From: cluster.Gossip, To: cluster.Hybrid}},
		"no plan: because": {Refused: &plan.Refusal{Why: "because"}},
		"the cluster already uses None, and a rollback to hybrid cannot be rehearsed": {Problem: plan.Problem{From: cluster.None, To: cluster.Hybrid}},
	} {
		if got := (Config{Plan: &pl}).RefusalReason(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
