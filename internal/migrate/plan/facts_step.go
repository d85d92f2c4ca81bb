package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// ChangedByOthers compares the facts from before a step with current ones, and describes the differences that the step cannot
// have caused, one line each. It ignores what autoscaling changes, and what could not be read either time: an incomplete
// observation is no evidence of a change.
func (p Problem) ChangedByOthers(s Planned, then, now []Fact) []string {
	skip := func(f Fact) bool {
		finalUpdate := s.Last && p.Via == Kops && f.What == templateFact
		return finalUpdate || p.mayChange(s.ID, f) || !isReadable(f, then) || !isReadable(f, now)
	}
	return Changed(slices.DeleteFunc(slices.Clone(then), skip), slices.DeleteFunc(slices.Clone(now), skip))
}

// mayChange reports whether a step is expected to change an observed fact, such as the spec or a launch template.
func (p *Problem) mayChange(step StepID, f Fact) bool {
	switch f.What {
	case SpecFact:
		return step.EditsSpec()
	case loadBalancerFact:
		return p.Via == Lab || step.CreatesLoadBalancer() || step.traits().deletes == classicLoadBalancer
	case templateFact:
		return !p.keepsTemplate(step, f.Subject)
	}
	return true
}

// keepsTemplate reports whether a step is known to leave the launch template of an instance group as it is.
func (p *Problem) keepsTemplate(step StepID, group string) bool {
	i := slices.IndexFunc(p.Groups, func(g Group) bool { return g.Name == group })
	// Outside AWS, `kops delete instance` runs an update of all instance groups.
	if i < 0 || p.Cloud != cluster.AWS || p.Via == Lab {
		return false
	}
	worker := p.Groups[i].Role == cluster.RoleNode
	switch {
	case step.Replaces() != "":
		return worker == (step.Replaces() == cluster.RoleNode) || p.Via == Kops // a pipeline may already have applied the next step
	case step.ChangesTemplates() != "":
		isLimited := slices.ContainsFunc(p.Updates(step), func(u Update) bool { return u.Roles != "" })
		return worker != (step.ChangesTemplates() == cluster.RoleNode) && p.Via == Kops && isLimited
	}
	return step.traits().keepsTemplates && p.Via == Kops
}

// isReadable reports whether observed shows that the subject of f, such as a launch template, could be read.
func isReadable(f Fact, observed []Fact) bool {
	return slices.ContainsFunc(observed, func(g Fact) bool {
		switch {
		case g.Subject != f.Subject:
			return false
		case f.What == templateFact:
			return g.What == bootPathFact && g.Value != string(cloud.BootUnknown)
		case f.What == loadBalancerFact:
			return g.What == f.What && g.Value == f.Value // a Classic Load Balancer and an NLB may have the same name
		}
		return g.What == f.What
	})
}
