package plan

import (
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// ChangedByOthers compares the facts from before a step with current ones, and describes the differences that the step cannot
// have caused, one line each. left are that step and those after it. It ignores what autoscaling changes, and what could not be
// read either time: an incomplete observation is no evidence of a change.
func (p Problem) ChangedByOthers(left []Planned, then, now []Fact) []string {
	skip := func(f Fact) bool {
		// A rollback returns to the launch template version of the nodes that it keeps. Any other change raises the number.
		reverted := left[0].Reverts && f.What == templateFact && templateVersion(now, f.Subject) < templateVersion(then, f.Subject)
		return reverted || p.mayChange(left, f) || !isReadable(f, then) || !isReadable(f, now)
	}
	return Changed(slices.DeleteFunc(slices.Clone(then), skip), slices.DeleteFunc(slices.Clone(now), skip))
}

// templateVersion returns the number of an instance group's launch template version; 0 if it has none.
func templateVersion(facts []Fact, group string) int {
	f, _ := lists.Find(facts, func(f Fact) bool { return f.Subject == group && f.What == templateFact })
	number, _ := strconv.Atoi(strings.TrimPrefix(f.Value, "version "))
	return number
}

// mayChange reports whether the first of the steps left is expected to change an observed fact, such as the spec or a launch template.
func (p *Problem) mayChange(left []Planned, f Fact) bool {
	switch step := left[0].ID; f.What {
	case SpecFact:
		return step.EditsSpec()
	case loadBalancerFact:
		return p.Via == Lab || step.CreatesLoadBalancer() || step.DeletesLoadBalancer() || step == StepDetachBalancer
	case templateFact:
		return !p.keepsTemplate(left, f.Subject)
	}
	return true
}

// keepsTemplate reports whether the first of the steps left is known to leave the launch template of an instance group as it is.
func (p *Problem) keepsTemplate(left []Planned, group string) bool {
	i := slices.IndexFunc(p.Groups, func(g Group) bool { return g.Name == group })
	// Outside AWS, `kops delete instance` runs an update of all instance groups.
	if i < 0 || p.Cloud != cluster.AWS || p.Via == Lab {
		return false
	}
	step, role := left[0].ID, p.Groups[i].Role
	switch {
	case p.Via == Terraform: // a pipeline may already have applied the next step
		return step.Replaces() == role || !appliesTemplates(left, role) && !appliesTemplates(left[1:], role)
	case left[0].Last: // it ends with an update of everything
		return false
	case step.ChangesTemplates() != "":
		return step.ChangesTemplates() != role && slices.ContainsFunc(p.Updates(step), func(u Update) bool { return u.Roles != "" })
	}
	return step.Replaces() != "" || step.traits().keepsTemplates
}

// appliesTemplates reports whether Terraform may change a role's launch templates in the first of the steps left. The last apply
// has no targets.
func appliesTemplates(left []Planned, role cluster.Role) bool {
	if len(left) == 0 || !left[0].ID.Applies() {
		return false
	}
	step := left[0].ID
	isLast := !slices.ContainsFunc(left[1:], func(s Planned) bool { return s.ID.Applies() })
	return isLast || step.ChangesTemplates() == role || step.ChangesTemplates() == "" && !step.traits().keepsTemplates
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
