package workloads

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	schedulingcorev1 "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"
)

// requiredTerms returns the terms of the pod's required node affinity, of which a node has to match one; none if it has no such affinity.
func requiredTerms(p *corev1.Pod) []corev1.NodeSelectorTerm {
	if p.Spec.Affinity == nil {
		return nil
	}

	affinity := p.Spec.Affinity.NodeAffinity
	if affinity == nil || affinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return nil
	}

	return affinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
}

// selectedKeys returns the keys of the labels that the pod asks a node to have. A key may occur more than once.
func selectedKeys(p *corev1.Pod) []string {
	keys := slices.Collect(maps.Keys(p.Spec.NodeSelector))
	for _, term := range requiredTerms(p) {
		for _, e := range term.MatchExpressions {
			if e.Operator != corev1.NodeSelectorOpNotIn && e.Operator != corev1.NodeSelectorOpDoesNotExist {
				keys = append(keys, e.Key)
			}
		}
	}

	return keys
}

// newNodeName stands for the name of a node that does not exist yet. It is no valid name, and the library would take an empty one for any.
const newNodeName = "(new)"

// selects reports whether a node passes the pod's nodeSelector and its required node affinity.
func selects(p *corev1.Pod, name string, labels map[string]string) bool {
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(p).Match(&corev1.Node{Name: name, Labels: labels}) // an invalid term matches no node

	return matches
}

// hasNodeNameOfTemplate reports whether the pod was created with its nodeName. A binding by the scheduler leaves that field without a manager.
func hasNodeNameOfTemplate(p *corev1.Pod) bool {
	for _, entry := range p.ManagedFields {
		if entry.Manager == "kube-controller-manager" && parseManagedFields(entry).Spec.NodeName != nil {
			return true
		}
	}

	return false
}

// toleratesByKey ignores a toleration of all taints, which does not show that a node is meant for the pod.
func toleratesByKey(tolerations []corev1.Toleration, taint corev1.Taint) bool {
	return slices.ContainsFunc(tolerations, func(t corev1.Toleration) bool {
		return t.Key != "" && t.ToleratesTaint(klog.Background(), &taint, true)
	})
}

func toleratesAll(tolerations []corev1.Toleration, taints []corev1.Taint) bool {
	_, isUntolerated := schedulingcorev1.FindMatchingUntoleratedTaint(klog.Background(), taints, tolerations, nil, true)

	return !isUntolerated
}
