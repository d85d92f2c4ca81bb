package workloads

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// budgetIndex matches pods to PodDisruptionBudgets as the eviction API does (Kubernetes, pkg/registry/core/pod/storage/eviction.go).
// Its keys are namespaces.
type budgetIndex map[string][]*indexedBudget

type indexedBudget struct {
	object   policyv1.PodDisruptionBudget
	selector labels.Selector
	summary  audit.Budget
	// held are the pods whose eviction it would refuse.
	held []*corev1.Pod
}

func (x budgetIndex) add(b policyv1.PodDisruptionBudget) {
	if selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); err == nil {
		x[b.Namespace] = append(x[b.Namespace], &indexedBudget{object: b, selector: selector, summary: summarizeBudget(b)})
	}
}

func summarizeBudget(b policyv1.PodDisruptionBudget) audit.Budget {
	s := audit.Budget{
		Namespace: b.Namespace, Name: b.Name, Manager: customOwner(b.OwnerReferences), Allowed: b.Annotations[audit.AllowBlockedDrain] == "true",
		Expected: int(b.Status.ExpectedPods), Desired: int(b.Status.DesiredHealthy), Healthy: int(b.Status.CurrentHealthy),
		Current: b.Status.ObservedGeneration >= b.Generation,
	}
	switch {
	case b.Spec.MaxUnavailable != nil:
		s.Setting = "maxUnavailable " + b.Spec.MaxUnavailable.String()
	case b.Spec.MinAvailable != nil:
		s.Setting = "minAvailable " + b.Spec.MinAvailable.String()
	}
	for _, c := range b.Status.Conditions {
		if c.Type == policyv1.DisruptionAllowedCondition && c.Reason == policyv1.SyncFailedReason {
			s.SyncError = humanize.Line(cmp.Or(c.Message, c.Reason))
		}
	}
	return s
}

// customOwner returns the kind and name of an owner that is a custom resource; empty if there is none.
func customOwner(owners []metav1.OwnerReference) string {
	for _, o := range owners {
		if (health.Ref{APIVersion: o.APIVersion}).IsCustom() {
			return o.Kind + " " + o.Name
		}
	}
	return ""
}

// recordPod records a pod that a drain would evict from a node of the given role.
func (x budgetIndex) recordPod(p *corev1.Pod, role cluster.Role) {
	if !health.IsLive(p) || p.Status.Phase == corev1.PodPending {
		return // evicted whatever its budget says
	}
	var matches []*indexedBudget
	for _, b := range x[p.Namespace] {
		if b.selector.Matches(labels.Set(p.Labels)) {
			matches = append(matches, b)
		}
	}
	if len(matches) == 0 {
		return
	}
	b := matches[0]
	switch {
	case len(matches) > 1:
		b.summary.SharedPod, b.summary.SharedWith = p.Name, matches[1].summary.String()
	case b.allowsEviction(p):
		return
	}
	b.held = append(b.held, withoutManagedFields(p))
	b.summary.OnWorkers = b.summary.OnWorkers || role == cluster.RoleNode
	b.summary.Manager = cmp.Or(b.summary.Manager, customOwner(p.OwnerReferences))
}

func (b *indexedBudget) allowsEviction(p *corev1.Pod) bool {
	status, policy := b.object.Status, b.object.Spec.UnhealthyPodEvictionPolicy
	ready := health.IsReady(p)
	switch {
	case !ready && policy != nil && *policy == policyv1.AlwaysAllow:
		return true
	case !ready && status.DesiredHealthy > 0 && status.CurrentHealthy >= status.DesiredHealthy:
		return true
	}
	return b.summary.Current && status.DisruptionsAllowed > 0
}

// keepsOneOf reports whether a budget that covers a pod requires at least one healthy pod.
func (x budgetIndex) keepsOneOf(p *corev1.Pod) bool {
	for _, b := range x[p.Namespace] {
		if b.summary.Desired > 0 && b.selector.Matches(labels.Set(p.Labels)) {
			return true
		}
	}

	return false
}

// blockingBudgets returns the budgets that would refuse the eviction of a recorded pod.
func (x budgetIndex) blockingBudgets() (all []audit.Budget) {
	for _, namespace := range slices.Sorted(maps.Keys(x)) {
		for _, b := range x[namespace] {
			if len(b.held) > 0 {
				all = append(all, b.summary)
			}
		}
	}
	return all
}
