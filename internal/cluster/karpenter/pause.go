package karpenter

import (
	"reflect"
	"slices"
)

// A change of an EC2NodeClass's user-data marks all its nodes as drifted (provider:pkg/cloudprovider/drift.go:149), and
// Karpenter replaces them on its own. It would also consolidate a new node away before any pod has moved to it. A disruption
// budget of zero nodes without reasons stops both, since the lowest budget counts (karpenter:pkg/apis/v1/nodepool.go:327).

// PausedAnnotation marks a NodePool to which Muster has added that budget.
const PausedAnnotation = "muster.dev/disruption-paused"

var noDisruption = map[string]any{"nodes": "0"}

// HasPauseAnnotation reports whether Muster has paused the NodePool and not resumed it.
func (p NodePool) HasPauseAnnotation() bool { return p.Annotations[PausedAnnotation] != "" }

// Paused reports whether Muster's disruption budget of 0 nodes is in effect. A NodePool that has only the pause
// annotation has had its budgets overwritten since.
func (p NodePool) Paused() bool { return p.HasPauseAnnotation() && p.pauseBudgetIndex() >= 0 }

// pauseBudgetIndex returns the index of the last disruption budget of 0 nodes, or -1. An earlier one is the operator's.
func (p NodePool) pauseBudgetIndex() int {
	for at, budget := range slices.Backward(p.Spec.Disruption.Budgets) {
		if reflect.DeepEqual(budget, noDisruption) {
			return at
		}
	}
	return -1
}

// PausePatch returns the merge patch that pauses a NodePool that is not paused, with a disruption budget of 0 nodes.
func (p NodePool) PausePatch() map[string]any {
	return p.budgetPatch("true", append(slices.Clone(p.Spec.Disruption.Budgets), noDisruption))
}

// ResumePatch returns the merge patch that reverts [NodePool.PausePatch], and keeps all other budgets.
func (p NodePool) ResumePatch() map[string]any {
	budgets := slices.Clone(p.Spec.Disruption.Budgets)
	if p.Paused() {
		budgets = slices.Delete(budgets, p.pauseBudgetIndex(), p.pauseBudgetIndex()+1)
	}
	return p.budgetPatch(nil, budgets)
}

// budgetPatch changes the annotation and the budgets in one write, which fails if the NodePool has changed since it was
// read.
func (p NodePool) budgetPatch(pausedAnnotationValue any, budgets []map[string]any) map[string]any {
	return map[string]any{
		"metadata": map[string]any{"resourceVersion": p.ResourceVersion, "annotations": map[string]any{PausedAnnotation: pausedAnnotationValue}},
		"spec":     map[string]any{"disruption": map[string]any{"budgets": budgets}},
	}
}
