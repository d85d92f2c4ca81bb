package workloads

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// This file estimates whether other pods keep a successor from a node on which it would fit. No blocker depends on these estimates.

// workersAwayAtOnce returns, for each group of workers, by how many nodes it may fall below its size.
func workersAwayAtOnce(c *observe.Cluster, maxAway limit.Amount) map[string]int {
	policies, _ := limit.Policies(c.Spec) // the plan refuses a value that cannot be parsed

	var groups []limit.Group
	for _, g := range c.Cloud.Groups {
		if g.Role == cluster.RoleNode {
			groups = append(groups, limit.Group{Name: g.Name, Size: g.Desired, Spec: policies[g.Name].Budget(g.Desired, c.Spec.Cloud == cluster.AWS)})
		}
	}

	away := map[string]int{}
	for name, budget := range limit.Resolve(maxAway, groups).Groups {
		away[name] = max(budget.Unavailable, 1)
	}

	return away
}

// holdsNeighborsOf reports whether the nodes that suit a pod have room for all pods that leave its node, while some nodes like that one are
// drained together. Otherwise any of those pods may be the one that is left without a node.
func (x *roomIndex) holdsNeighborsOf(p *corev1.Pod, drained int) bool {
	own := x.nodes[p.Spec.NodeName]

	var others []*nodeRoom
	for _, n := range x.nodes {
		if n != own && n.admits(p) {
			others = append(others, n)
		}
	}

	if len(others) == 0 {
		return false
	}

	// The canary is replaced before the others are drained, so one node always stays.
	drained = min(drained, len(others))
	staying := len(others) + 1 - drained

	for name := range requestsOf(p) {
		free := 0.0
		for _, n := range others {
			amount := n.free[name]
			free += max(amount.AsApproximateFloat64(), 0)
		}

		leaving := own.leaving[name]
		if free*float64(staying) < leaving.AsApproximateFloat64()*float64(drained*len(others)) {
			return false
		}
	}

	return true
}

// spreadAllowsSuccessorOf reports whether the hard topology spread constraints of a workload's only pod leave a node for a second one.
// With a maxSkew of 1, that has to go to another domain if there is one, even if no node in it can run the pod.
func (x *roomIndex) spreadAllowsSuccessorOf(p *corev1.Pod) bool {
	own := x.nodes[p.Spec.NodeName]

	var keys []string
	for _, c := range p.Spec.TopologySpreadConstraints {
		selector, err := metav1.LabelSelectorAsSelector(c.LabelSelector)
		if err != nil || !selector.Matches(labels.Set(p.Labels)) || c.WhenUnsatisfiable != corev1.DoNotSchedule || c.MaxSkew > 1 {
			continue
		}

		needsOtherDomain := c.MinDomains != nil && *c.MinDomains > 1
		for _, n := range x.nodes {
			domain, hasKey := n.Labels[c.TopologyKey]
			isCounted := hasKey && selects(p, n.Name, n.Labels)
			if c.NodeTaintsPolicy != nil && *c.NodeTaintsPolicy == corev1.NodeInclusionPolicyHonor {
				isCounted = isCounted && n.admits(p)
			}
			needsOtherDomain = needsOtherDomain || isCounted && domain != own.Labels[c.TopologyKey]
		}

		if needsOtherDomain {
			keys = append(keys, c.TopologyKey)
		}
	}

	return len(keys) == 0 || x.fitsApart(p, slices.Concat(keys, exclusiveKeys(p)))
}
