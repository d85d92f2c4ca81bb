package workloads

import (
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// selects reports whether a node passes the pod's nodeSelector and its required node affinity.
func selects(p *corev1.Pod, name string, labels map[string]string) bool {
	for key, want := range p.Spec.NodeSelector {
		if value, has := labels[key]; !has || value != want {
			return false
		}
	}

	terms := requiredTerms(p)
	for _, term := range terms {
		isEmpty := len(term.MatchExpressions)+len(term.MatchFields) == 0 // such a term matches no node
		if !isEmpty && meetsAll(term.MatchExpressions, labels) && meetsAll(term.MatchFields, map[string]string{metav1.ObjectNameField: name}) {
			return true
		}
	}

	return len(terms) == 0
}

func meetsAll(requirements []corev1.NodeSelectorRequirement, values map[string]string) bool {
	for _, r := range requirements {
		if !meets(r, values) {
			return false
		}
	}

	return true
}

func meets(r corev1.NodeSelectorRequirement, values map[string]string) bool {
	value, has := values[r.Key]
	switch r.Operator {
	case corev1.NodeSelectorOpIn:
		return has && slices.Contains(r.Values, value)
	case corev1.NodeSelectorOpNotIn:
		return !has || !slices.Contains(r.Values, value)
	case corev1.NodeSelectorOpExists:
		return has
	case corev1.NodeSelectorOpDoesNotExist:
		return !has
	}

	number, err := strconv.ParseInt(value, 10, 64)
	if err != nil || len(r.Values) != 1 {
		return false
	}
	bound, err := strconv.ParseInt(r.Values[0], 10, 64)

	return err == nil && (r.Operator == corev1.NodeSelectorOpGt && number > bound || r.Operator == corev1.NodeSelectorOpLt && number < bound)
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

func tolerates(t corev1.Toleration, taint corev1.Taint) bool {
	hasEffect := t.Effect == "" || t.Effect == taint.Effect
	hasKey := t.Key == "" || t.Key == taint.Key

	return hasEffect && hasKey && (t.Operator == corev1.TolerationOpExists || t.Value == taint.Value)
}

// toleratesByKey ignores a toleration of all taints, which does not show that a node is meant for the pod.
func toleratesByKey(tolerations []corev1.Toleration, taint corev1.Taint) bool {
	return slices.ContainsFunc(tolerations, func(t corev1.Toleration) bool { return t.Key != "" && tolerates(t, taint) })
}

func toleratesAll(tolerations []corev1.Toleration, taints []corev1.Taint) bool {
	for _, taint := range taints {
		if !slices.ContainsFunc(tolerations, func(t corev1.Toleration) bool { return tolerates(t, taint) }) {
			return false
		}
	}

	return true
}
