package podmove

import (
	"fmt"
	"maps"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// An Obstacle is a kind of reason why the pod of a Deployment or a Rollout cannot surge.
type Obstacle int

// The obstacles.
const (
	NoObstacle Obstacle = iota
	StrategyHasNoSurge
	NamespaceIsUnread
	ClaimIsExclusive
	HashIsSelected
	BudgetForbids
)

// whyNoSurge says why the successor of a pod cannot start before that pod stops; empty if it can. Whether a node and the quota have room
// shows only when it is tried.
func whyNoSurge(p Pod, c Context) (Obstacle, string) {
	if c.Owner(p.Workload).Strategy.MaxSurge == 0 {
		return StrategyHasNoSurge, "its strategy allows no surge"
	}

	n, err := c.Namespace()
	if err != nil {
		return NamespaceIsUnread, humanize.Line(err.Error())
	}

	for _, claim := range p.claims {
		if !n.SharedClaims[claim] {
			return ClaimIsExclusive, "only one node can mount the claim " + claim
		}
	}

	// The pod leaves its ReplicaSet by losing a label, and must not leave a Service or a budget with that.
	hash := health.HashLabel(p.Workload)
	now, whenReleased := labels.Set(p.Labels), labels.Set(maps.Clone(p.Labels))
	delete(whenReleased, hash)

	for _, service := range n.Services {
		_, selectsHash := service.Spec.Selector[hash]
		if selectsHash && labels.SelectorFromValidatedSet(service.Spec.Selector).Matches(now) {
			return HashIsSelected, fmt.Sprintf("Service %s selects it by the label %s", service.Name, hash)
		}
	}

	for _, budget := range n.Budgets {
		if !forbidsEvictions(budget.Spec) && !mentions(budget.Spec.Selector, hash) {
			continue
		}

		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		switch {
		case err != nil || !selector.Matches(now):
			continue
		case forbidsEvictions(budget.Spec):
			return BudgetForbids, "PodDisruptionBudget " + budget.Name + " forbids all evictions"
		case !selector.Matches(whenReleased):
			return HashIsSelected, fmt.Sprintf("PodDisruptionBudget %s selects it by the label %s", budget.Name, hash)
		}
	}

	return NoObstacle, ""
}

// mentions spares the parsing of most selectors, which a namespace may have as many of as it has workloads.
func mentions(selector *metav1.LabelSelector, key string) bool {
	if selector == nil {
		return false
	}

	_, isInLabels := selector.MatchLabels[key]
	return isInLabels || slices.ContainsFunc(selector.MatchExpressions, func(r metav1.LabelSelectorRequirement) bool { return r.Key == key })
}

// forbidsEvictions reports whether a budget allows no eviction, however many replicas there are. The Kubernetes documentation gives such a
// budget the meaning "ask me first". The API server would allow the eviction during a surge, so Muster has to respect that by itself.
func forbidsEvictions(budget policyv1.PodDisruptionBudgetSpec) bool {
	if limit := budget.MaxUnavailable; limit != nil {
		return limit.String() == "0" || limit.String() == "0%"
	}

	return budget.MinAvailable != nil && budget.MinAvailable.String() == "100%"
}

// hasOwnBudget reports whether a budget selects a pod by its labels. One that covers the whole namespace says nothing about the pod.
func hasOwnBudget(p Pod, c Context) bool {
	n, _ := c.Namespace() // which has no budgets if it cannot be read

	for _, budget := range n.Budgets {
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if err == nil && !selector.Empty() && selector.Matches(labels.Set(p.Labels)) {
			return true
		}
	}

	return false
}
