package workload

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	schedulingcorev1 "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
)

// This file says whether a pod's hard topology spread constraints hold. Its rules are from the Kubernetes documentation, "Pod Topology
// Spread Constraints".

// A spread is what decides where the scheduler may put a pod that has hard constraints.
type spread struct {
	constraints []corev1.TopologySpreadConstraint
	tolerations []corev1.Toleration
}

// spreadOf returns nil for a pod without hard constraints.
func spreadOf(p *corev1.Pod) *spread {
	var hard []corev1.TopologySpreadConstraint
	for _, c := range p.Spec.TopologySpreadConstraints {
		if c.WhenUnsatisfiable == corev1.DoNotSchedule {
			hard = append(hard, c)
		}
	}
	if len(hard) == 0 {
		return nil
	}

	return &spread{hard, p.Spec.Tolerations}
}

// A domain has the nodes with one value of a topology key, such as a zone.
type domain struct {
	// pods are those that the constraint counts.
	pods []*observedPod
	// isOpen is true if one of its nodes takes the pod now, and isDrained if the roll has cordoned one.
	isOpen, isDrained bool
}

// domainsOf returns the domains of a pod's constraint, sorted by name.
func (d *decider) domainsOf(p *observedPod, c corev1.TopologySpreadConstraint, nodes []corev1.Node) (all []*domain) {
	selector, err := metav1.LabelSelectorAsSelector(c.LabelSelector)
	if err != nil {
		return nil
	}

	isCounted := func(other *observedPod) bool {
		differs := func(key string) bool { return other.labels[key] != p.labels[key] }
		isSelected := selector.Matches(labels.Set(other.labels)) && !slices.ContainsFunc(c.MatchLabelKeys, differs)

		return other.live && isSelected
	}

	byValue, byNode := map[string]*domain{}, map[string]*domain{}
	for n := range nodes {
		value, hasKey := nodes[n].Labels[c.TopologyKey]
		isEligible, _ := p.affinity.Match(&nodes[n]) // the API server has validated it
		if !hasKey || !isEligible {
			continue
		}

		if byValue[value] == nil {
			byValue[value] = &domain{}
		}
		in, state := byValue[value], d.seen.nodes[nodes[n].Name]
		in.isOpen = in.isOpen || state.healthy && !state.cordoned && tolerates(p.spread.tolerations, &nodes[n])
		in.isDrained = in.isDrained || state.draining
		byNode[nodes[n].Name] = in
	}

	for _, other := range d.seen.byNamespace[p.Namespace] {
		if in := byNode[other.node]; in != nil && isCounted(other) {
			in.pods = append(in.pods, other)
		}
	}

	for _, value := range slices.Sorted(maps.Keys(byValue)) {
		all = append(all, byValue[value])
	}

	return all
}

func tolerates(tolerations []corev1.Toleration, n *corev1.Node) bool {
	keepsPodsOff := func(t *corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }
	_, isUntolerated := schedulingcorev1.FindMatchingUntoleratedTaint(klog.Background(), n.Spec.Taints, tolerations, keepsPodsOff, true)

	return !isUntolerated
}

// findMisplaced returns a pod of the same workload as p whose move would bring a constraint closer to holding; nil if there is none.
// isSettled is false while a domain waits for a node.
func (d *decider) findMisplaced(p *observedPod, nodes []corev1.Node) (misplaced *observedPod, isSettled bool) {
	isSettled = !d.seen.booting

	for _, c := range p.spread.constraints {
		var open []*domain
		for _, in := range d.domainsOf(p, c, nodes) {
			if in.isOpen {
				open = append(open, in)
			}
			isSettled = isSettled && (in.isOpen || !in.isDrained)
		}
		if len(open) == 0 {
			continue
		}

		bySize := func(a, b *domain) int { return len(a.pods) - len(b.pods) }
		fullest, emptiest := slices.MaxFunc(open, bySize), slices.MinFunc(open, bySize)
		if bySize(fullest, emptiest) <= int(c.MaxSkew) {
			continue
		}

		// A pod on an old node has to move anyway.
		for _, other := range fullest.pods {
			isOurs := other.workload == p.workload && other.up
			if isOurs && (misplaced == nil || d.seen.nodes[other.node].old) {
				misplaced = other
			}
		}
		if misplaced != nil {
			return misplaced, false
		}
	}

	return nil, isSettled
}
