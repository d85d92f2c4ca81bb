package plan

import "github.com/muster-dev/muster/internal/cluster"

// lowerBound returns a lower bound on the cost of reaching the goal from a search node, as a weight. Each term is work
// that only one step does. It only speeds up the search; the proof does not depend on it.
func (s *searcher) lowerBound(n *searchNode) (most uint64) {
	remaining := s.p.remainingCost
	if s.target != nil {
		remaining = func(from State) Cost { return s.p.remainingCostTo(*s.target, from) }
	}
	for _, r := range n.runs {
		most = max(most, remaining(r.nominal).weight())
	}
	return most
}

// remainingCost returns a lower bound on the nodes replaced, risk and minutes that the migration still takes from s.
func (p *Problem) remainingCost(s State) (c Cost) {
	want := ClassSet(p.targetClass())
	add := func(missing bool, risk, minutes int) {
		if missing {
			c.Risk += risk
			c.Minutes += minutes
		}
	}
	if s.RunningWorkers != want {
		t := s
		t.WorkerTemplates = want
		c.Replaced += p.outdatedWorkers(t)
		add(true, 1, 0)
	}
	add(s.WorkerTemplates != want, 3, 2)
	add(s.TemporaryRecord, 1, 1)
	add(s.anyRoleHasTemporaryIAMPolicy(), 1, 0)
	add(s.DNSControllerProtected, 1, 0)
	counted := p.Via == Kops && s.WorkerTemplates != want // one update may do for both roles
	add(p.To == cluster.Hybrid && s.ControlPlaneOldNodeup && !counted, 3, 2)
	add(s.ClassicLBExists && p.To != cluster.Gossip && !p.keepsClassic(s), 2, 1)
	if p.To == cluster.None {
		add(!s.SpecDNSNone, 1, 0)
		add(!s.ControlPlaneTemplateNoGossip && !p.UpdatesAllRoles() && !counted, 3, 2)
		add(p.hasPortsToClose(s), 1, 1)
		add(p.keepsVersions() && (s.OldTemplateVersionsExist || s.WorkerTemplates != want || !s.ControlPlaneTemplateNoGossip), 2, 1)
		if n := int(s.ControlPlane.WithGossip()); n > 0 {
			c.Replaced += n
			add(true, 2, p.minutesPerControlPlaneNode()*n)
		}
	}
	return c
}
