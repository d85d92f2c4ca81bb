package plan

import (
	"fmt"
	"slices"
	"strings"
)

// existingViolations describes what is violated before the first step: broken if in every start, unknown if only in
// some. The latter depends on something that was not observed, as with a control plane of kOps 1.35, whose
// kops-controller fails the load balancer's health check whether or not it serves. root has a run for each start.
func (p *Problem) existingViolations(root *searchNode) (broken, unknown []string) {
	for b := range root.excused().each {
		var in []Start
		for i, r := range root.runs {
			if r.excused&b.bit() != 0 {
				in = append(in, p.Starts[i])
			}
		}
		what := p.describeExcused(b, in[0].State)
		if len(in) == len(p.Starts) {
			broken = append(broken, what)
			continue
		}
		unknown = append(unknown, fmt.Sprintf("if %s (which Muster could not read), %s", strings.Join(commonAssumptions(in), " and "), what))
	}
	return broken, unknown
}

// commonAssumptions returns the assumptions that all start states share or, if there are none, those of the first.
func commonAssumptions(starts []Start) []string {
	common := slices.DeleteFunc(slices.Clone(starts[0].Assumes), func(a string) bool {
		return slices.ContainsFunc(starts, func(s Start) bool { return !slices.Contains(s.Assumes, a) })
	})
	if len(common) == 0 {
		return starts[0].Assumes
	}
	return common
}

// describeExcused describes a safety invariant that is already violated in s, before the plan's first step.
func (p *Problem) describeExcused(b breach, s State) string {
	if b.class == controlPlane {
		return p.describeControlPlaneBreach(b.invariant)
	}
	switch b.invariant {
	case Boot:
		why := p.whyCannotJoin(s, b.class)
		if why == "" {
			return b.class.describeWorker() + " could fail to join after a reboot or a failure, even without any step"
		}
		return fmt.Sprintf("%s cannot join: %s", b.class.describeWorker(), why)
	case Steady:
		return b.class.describeWorker() + " cannot reach the API"
	default:
		return DescribeViolation(b.invariant.String())
	}
}
