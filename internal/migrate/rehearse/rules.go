package rehearse

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lab/probe"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// judge evaluates the rules that apply. A rule for which nothing was measured is broken:
// unknown is not pass.
func (r *rehearsal) judge(failures []probe.Sample, gossiping []string) []report.Rule {
	rules := []report.Rule{r.everyGate(), r.steady(), r.neverEmpty(failures), r.gossipGone(gossiping)}
	if !r.cfg.kopsWorkers() { // these are about muster-agent
		rules = append(rules, r.balancer(failures), r.leastPrivilege())
	}
	if r.cfg.Audit != nil {
		rules = append(rules, r.joins())
	}
	if r.evidence.Fault != nil {
		rules = append(rules, r.faultInjected())
	}
	return rules
}

func rule(name string, held bool, format string, args ...any) report.Rule {
	return report.Rule{Name: name, Held: held, Detail: fmt.Sprintf(format, args...)}
}

// unknown returns a rule that could not be judged.
func unknown(name, format string, args ...any) report.Rule {
	return report.Rule{Name: name, Unknown: true, Detail: fmt.Sprintf(format, args...)}
}

// stalled reports whether there is a failure, and stalls of this machine explain it.
func (r *rehearsal) stalled(f *failure) bool { return f != nil && f.explainedBy(r.evidence.Stalls) }

func (r *rehearsal) everyGate() report.Rule {
	const name = "gates: every step's gates passed"
	if !r.complete {
		// A fault that was cut short may have left a node off for good.
		if r.stalled(r.failure) || r.stalled(r.faultErr) {
			return unknown(name, "stopped at %s", r.stopped)
		}
		return rule(name, false, "stopped at %s", r.stopped)
	}
	asked := 0
	for _, s := range r.evidence.Steps {
		for _, a := range s.Actions {
			asked += len(a.Gates)
		}
	}
	return rule(name, asked > 0, "%d steps, %d gates", len(r.evidence.Steps), asked)
}

func (r *rehearsal) steady() report.Rule {
	const name = "steady: every worker always had a working path"
	if n := len(r.stranded); n > 0 {
		return rule(name, false, "%d of %d workers had never joined, and had no path until %s", n, len(r.evidence.PerNode), r.strandedUntil())
	}
	var worst string
	var longest time.Duration
	stalledWorkers := 0
	for _, w := range r.evidence.PerNode {
		if len(w.Paths) == 0 {
			return rule(name, false, "nothing was measured on %s", w.Name)
		}
		if len(w.StalledLosses) > 0 {
			stalledWorkers++
		}
		for _, l := range w.Losses {
			if worst == "" || l.Lasts > longest {
				worst, longest = fmt.Sprintf("%s for %v from %s: %s", w.Name, l.Lasts.Round(time.Millisecond), l.Began.Format("15:04:05.000"), l.Err), l.Lasts
			}
		}
	}
	if worst != "" {
		return rule(name, false, "%d of %d workers were without any; longest: %s", r.evidence.Lost, len(r.evidence.PerNode), worst)
	}
	if stalledWorkers > 0 {
		return unknown(name, "probes of %d of %d workers went unanswered while this machine stalled", stalledWorkers, len(r.evidence.PerNode))
	}
	if s, found := r.evidence.Stalls.Unobserved(r.ready); found {
		return unknown(name, "this machine stalled for %.1f s from %s, long enough to hide an outage", s.Lasts.Seconds(), s.Began.Format("15:04:05.000"))
	}
	return rule(name, len(r.evidence.PerNode) > 0, "%d workers, %d probes", len(r.evidence.PerNode), r.evidence.Probes.Sent)
}

// joins: that nodes join in the lab is worth nothing while they do not in the cluster.
func (r *rehearsal) joins() report.Rule {
	const name = "joins: in the cluster itself every node finds the API, new or rebooted"
	if lines := r.cfg.atRisk(); len(lines) > 0 {
		return rule(name, false, "%s", strings.Join(lines, "; "))
	}
	return rule(name, len(r.cfg.Audit.Groups) > 0, "%d groups audited", len(r.cfg.Audit.Groups))
}

// balancer: no new connection through a worker's local balancer failed. Probes in
// flight when a fault was injected are not new: the server that they had reached
// may be gone.
func (r *rehearsal) balancer(failures []probe.Sample) report.Rule {
	const name = "balancer: no new connection through a local balancer failed"
	sent, failed, inFlight, stalled := 0, 0, 0, 0
	for _, w := range r.evidence.PerNode {
		for _, f := range w.Paths {
			if f.Path == probe.LocalBalancer {
				sent += f.Sent
			}
		}
	}
	var last string
	for _, s := range failures {
		switch {
		case s.Path != probe.LocalBalancer:
		case r.strike != nil && s.Began.Before(r.strike.Complete) && s.Began.Add(s.Took).After(r.strike.Began):
			inFlight++
		case r.evidence.Stalls.ExplainsProbe(s):
			stalled++
		default:
			failed++
			last = "; last: " + s.Err
		}
	}
	detail := fmt.Sprintf("%d sent, %d failed%s", sent, failed, last)
	if inFlight > 0 {
		detail += fmt.Sprintf(" (and %d under way when the fault struck)", inFlight)
	}
	switch {
	case failed == 0 && stalled > 0:
		return unknown(name, "%d sent, %d unanswered while this machine stalled", sent, stalled)
	case sent == 0 && !r.complete:
		return unknown(name, "the rehearsal stopped before a worker had one")
	}
	return rule(name, sent > 0 && failed == 0, "%s", detail)
}

func (r *rehearsal) neverEmpty(failures []probe.Sample) report.Rule {
	const name = "endpoints: the API's name always had an address on every worker"
	for _, s := range failures {
		if s.Path == probe.ByName && strings.Contains(s.Err, probe.NoAddress) {
			return rule(name, false, "%s", s.Err)
		}
	}
	lookups := 0
	for _, w := range r.evidence.PerNode {
		for _, f := range w.Paths {
			if f.Path == probe.ByName {
				lookups += f.Sent
			}
		}
	}
	return rule(name, lookups > 0, "looked up %d times", lookups)
}

// faultInjected: a rehearsal whose fault did not happen proves nothing about it.
func (r *rehearsal) faultInjected() report.Rule {
	const name = "fault: the requested fault was injected"
	f := r.evidence.Fault
	switch {
	case r.stalled(r.faultErr):
		return unknown(name, "%s, while this machine stalled: %s", f.Kind, f.Error)
	case f.Error != "":
		return rule(name, false, "%s: %s", f.Kind, f.Error)
	case r.strike == nil && !r.complete:
		return unknown(name, "the rehearsal stopped before %s was due", f.Kind)
	case r.strike == nil:
		return rule(name, false, "the plan has no action during which to inject %s", f.Kind)
	}
	return rule(name, true, "%s, during %s", f.Kind, f.During)
}

const stoppedEarly = "the rehearsal stopped before the end of the migration"

func (r *rehearsal) gossipGone(gossiping []string) report.Rule {
	name := "gossip: none left on any node"
	if r.cfg.Plan.Problem.To == cluster.Hybrid {
		name = "gossip: none left on any worker"
		workers := 0
		for _, w := range r.evidence.PerNode {
			if w.GossipAfter.Any() {
				workers++
			}
		}
		if workers > 0 && !r.complete {
			return unknown(name, stoppedEarly)
		}
		return rule(name, workers == 0 && len(r.evidence.PerNode) > 0, "%d of %d workers gossip", workers, len(r.evidence.PerNode))
	}
	if len(gossiping) > 0 && !r.complete {
		return unknown(name, stoppedEarly)
	}
	if len(gossiping) > 0 {
		return rule(name, false, "still on %s", strings.Join(gossiping, ", "))
	}
	return rule(name, r.evidence.Nodes > 0, "no process and no port on %d nodes", r.evidence.Nodes)
}

func (r *rehearsal) leastPrivilege() report.Rule {
	const name = "privilege: what workers are left with links no overlay and no cloud SDK"
	for _, p := range r.evidence.Programs {
		if p.Program != "muster-agent" {
			continue
		}
		held := len(p.Overlays)+len(p.Clouds) == 0 && len(p.Modules) > 0
		return rule(name, held, "muster-agent: %d modules, %d overlays, %d cloud SDKs", len(p.Modules), len(p.Overlays), len(p.Clouds))
	}
	return rule(name, false, "muster-agent was not inspected")
}
