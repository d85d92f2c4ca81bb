package rehearse

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

// evaluateRules evaluates the rehearsal's pass criteria. One for which nothing was measured is not met.
func (r *rehearsal) evaluateRules(failures []probe.Sample, gossipingNodes []string) []evidence.Rule {
	rules := []evidence.Rule{r.allChecksPassedRule(), r.apiAlwaysReachableRule(), r.apiNameAlwaysResolvedRule(failures), r.noGossipAtEndRule(gossipingNodes)}
	if !r.cfg.usesKopsWorkers() { // these are about muster-agent
		rules = append(rules, r.balancerRule(failures), r.agentLinksNoGossipOrCloudSDKRule())
	}
	if r.cfg.Audit != nil {
		rules = append(rules, r.joinsRule())
	}
	if r.evidence.Fault != nil {
		rules = append(rules, r.faultRule())
	}
	return rules
}

// newRule returns the result of one pass criterion of a rehearsal, with its detail formatted as by fmt.Sprintf.
func newRule(name string, met bool, format string, args ...any) evidence.Rule {
	return evidence.Rule{Name: name, Satisfied: met, Detail: fmt.Sprintf(format, args...)}
}

// unknownRule returns the result of a pass criterion of a rehearsal that could not be evaluated.
func unknownRule(name, format string, args ...any) evidence.Rule {
	return evidence.Rule{Name: name, Unknown: true, Detail: fmt.Sprintf(format, args...)}
}

// isExplainedByStall reports whether there is a failure, and stalls of this machine explain it.
func (r *rehearsal) isExplainedByStall(f *failure) bool {
	return f != nil && f.isExplainedBy(r.evidence.Stalls)
}

// allChecksPassedRule evaluates the pass criterion that the migration completed and all its checks passed.
func (r *rehearsal) allChecksPassedRule() evidence.Rule {
	const name = "gates: the checks of every step passed"
	if !r.complete {
		// A fault that was cut short may have left a node off for good.
		if r.isExplainedByStall(r.failure) || r.isExplainedByStall(r.faultErr) {
			return unknownRule(name, "stopped at %s", r.stopped)
		}
		return newRule(name, false, "stopped at %s", r.stopped)
	}
	asked := 0
	for _, s := range r.evidence.Steps {
		for _, a := range s.Actions {
			asked += len(a.Gates)
		}
	}
	return newRule(name, asked > 0, "%s, %s", humanize.Count(len(r.evidence.Steps), "step"), humanize.Count(asked, "check"))
}

// apiAlwaysReachableRule evaluates the pass criterion that no worker was ever without a way to reach the API.
func (r *rehearsal) apiAlwaysReachableRule() evidence.Rule {
	const name = "steady: every worker could always reach the API"
	if n := len(r.unjoined); n > 0 {
		return newRule(name, false, "%d of %d workers had never joined, and could not reach the API until %s", n, len(r.evidence.PerNode), r.describeLastJoinStep())
	}
	var worst string
	var longest time.Duration
	stalledWorkers := 0
	for _, w := range r.evidence.PerNode {
		if len(w.Paths) == 0 {
			return newRule(name, false, "nothing was measured on %s", w.Name)
		}
		if len(w.StalledLosses) > 0 {
			stalledWorkers++
		}
		for _, l := range w.Losses {
			if worst == "" || l.Lasts > longest {
				worst, longest = fmt.Sprintf("%s, %s: %s", w.Name, describeLoss(l), l.Err), l.Lasts
			}
		}
	}
	if worst != "" {
		return newRule(name, false, "%d of %d workers lost the API; longest outage: %s", r.evidence.Lost, len(r.evidence.PerNode), worst)
	}
	if stalledWorkers > 0 {
		return unknownRule(name, "probes of %d of %d workers timed out while this machine stalled", stalledWorkers, len(r.evidence.PerNode))
	}
	if s, found := r.evidence.Stalls.FirstLongStall(r.ready); found {
		return unknownRule(name, "this machine stalled for %s from %s, long enough to hide an outage", humanize.Duration(s.Lasts), s.Began.Format("15:04:05.000"))
	}
	return newRule(name, len(r.evidence.PerNode) > 0, "%s, %s", humanize.Count(len(r.evidence.PerNode), "worker"), humanize.Count(r.evidence.Probes.Sent, "probe"))
}

// describeLoss returns when a worker could not reach the API. A loss that has not ended has no duration.
func describeLoss(l probe.Loss) string {
	began := l.Began.Format("15:04:05.000")
	if l.Lasts == 0 {
		return "from " + began + " without recovery"
	}
	return "for " + humanize.Duration(l.Lasts) + " from " + began
}

// joinsRule requires that the real cluster's nodes can join: otherwise their joining in the lab means nothing.
func (r *rehearsal) joinsRule() evidence.Rule {
	const name = "joins: new and rebooted nodes of the real cluster can reach the API"
	if lines := r.cfg.nodesAtRisk(); len(lines) > 0 {
		return newRule(name, false, "%s", strings.Join(lines, "; "))
	}
	return newRule(name, len(r.cfg.Audit.Groups) > 0, "%s audited", humanize.Count(len(r.cfg.Audit.Groups), "instance group"))
}

// balancerRule requires that no new connection through a worker's local balancer failed. Probes in flight when a fault
// was injected are not new: the server that they had reached may be gone.
func (r *rehearsal) balancerRule(failures []probe.Sample) evidence.Rule {
	const name = "balancer: no new connection through the local load balancer of muster-agent failed"
	sent := r.countAPIProbesSent(probe.LocalBalancer)
	failed, inFlight, stalled := 0, 0, 0
	var last string
	for _, s := range failures {
		switch {
		case s.Path != probe.LocalBalancer:
		case r.injection != nil && s.Began.Before(r.injection.Complete) && s.Began.Add(s.Took).After(r.injection.Began):
			inFlight++
		case r.evidence.Stalls.ExplainsProbe(s):
			stalled++
		default:
			failed++
			last = "; last: " + s.Err
		}
	}
	detail := fmt.Sprintf("%s sent, %s failed%s", humanize.Thousands(sent), humanize.Thousands(failed), last)
	if inFlight > 0 {
		detail += fmt.Sprintf(" (and %d that were in flight when the fault was injected)", inFlight)
	}
	switch {
	case failed == 0 && stalled > 0:
		return unknownRule(name, "%s sent, %s timed out while this machine stalled", humanize.Thousands(sent), humanize.Thousands(stalled))
	case sent == 0 && !r.complete:
		return unknownRule(name, "the rehearsal stopped before any worker ran muster-agent")
	}
	return newRule(name, sent > 0 && failed == 0, "%s", detail)
}

func (r *rehearsal) apiNameAlwaysResolvedRule(failures []probe.Sample) evidence.Rule {
	const name = "endpoints: the API's DNS name always resolved on every worker"
	for _, s := range failures {
		if s.Path == probe.ByName && strings.Contains(s.Err, probe.NoAddress) {
			return newRule(name, false, "%s", s.Err)
		}
	}
	lookups := r.countAPIProbesSent(probe.ByName)
	return newRule(name, lookups > 0, "%s", humanize.Count(lookups, "lookup"))
}

func (r *rehearsal) countAPIProbesSent(path probe.Path) (sent int) {
	for _, w := range r.evidence.PerNode {
		for _, f := range w.Paths {
			if f.Path == path {
				sent += f.Sent
			}
		}
	}
	return sent
}

// faultRule requires that the fault was injected: otherwise the rehearsal shows nothing about it.
func (r *rehearsal) faultRule() evidence.Rule {
	const name = "fault: the requested fault was injected"
	f := r.evidence.Fault
	switch {
	case r.isExplainedByStall(r.faultErr):
		return unknownRule(name, "%s, while this machine stalled: %s", f.Kind, f.Error)
	case f.Error != "":
		return newRule(name, false, "%s: %s", f.Kind, f.Error)
	case r.injection == nil && !r.complete:
		return unknownRule(name, "the rehearsal stopped before %s was due", f.Kind)
	case r.injection == nil:
		return newRule(name, false, "the plan has no action during which to inject %s", f.Kind)
	}
	return newRule(name, true, "%s, during %s", f.Kind, f.During)
}

const stoppedEarly = "the rehearsal stopped before the end of the migration"

func (r *rehearsal) noGossipAtEndRule(gossipingNodes []string) evidence.Rule {
	name := "gossip: no node runs gossip at the end"
	if r.cfg.Plan.Problem.To == cluster.Hybrid {
		name = "gossip: no worker runs gossip at the end"
		workers := 0
		for _, w := range r.evidence.PerNode {
			if w.GossipAfter.Any() {
				workers++
			}
		}
		if workers > 0 && !r.complete {
			return unknownRule(name, stoppedEarly)
		}
		return newRule(name, workers == 0 && len(r.evidence.PerNode) > 0, "%d of %d workers run gossip", workers, len(r.evidence.PerNode))
	}
	if len(gossipingNodes) > 0 && !r.complete {
		return unknownRule(name, stoppedEarly)
	}
	if len(gossipingNodes) > 0 {
		return newRule(name, false, "still running on %s", strings.Join(gossipingNodes, ", "))
	}
	return newRule(name, r.evidence.Nodes > 0, "checked the processes and ports of %s", humanize.Count(r.evidence.Nodes, "node"))
}

func (r *rehearsal) agentLinksNoGossipOrCloudSDKRule() evidence.Rule {
	const name = "privilege: the muster-agent binary contains no gossip library and no cloud SDK"
	for _, p := range r.evidence.Binaries {
		if p.Name != "muster-agent" {
			continue
		}
		met := len(p.GossipLibraries)+len(p.Clouds) == 0 && len(p.Modules) > 0
		return newRule(name, met, "Go modules: %d, gossip libraries: %d, cloud SDKs: %d", len(p.Modules), len(p.GossipLibraries), len(p.Clouds))
	}
	return newRule(name, false, "muster-agent was not inspected")
}
