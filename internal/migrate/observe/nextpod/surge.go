package nextpod

import (
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Strategy is how many pods a Deployment's own rollout may add, and take away. Both are 0 for the strategy Recreate.
type Strategy struct{ MaxSurge, MaxUnavailable int }

// resolveStrategy rounds percentages as the Kubernetes documentation says in "Deployments", "Rolling Update Deployment".
func resolveStrategy(s appsv1.DeploymentStrategy, replicas int) Strategy {
	if s.RollingUpdate == nil {
		return Strategy{}
	}

	// The API server has set and validated both values.
	surge, _ := intstr.GetScaledValueFromIntOrPercent(s.RollingUpdate.MaxSurge, replicas, true)
	unavailable, _ := intstr.GetScaledValueFromIntOrPercent(s.RollingUpdate.MaxUnavailable, replicas, false)
	if surge == 0 && unavailable == 0 {
		unavailable = 1
	}

	return Strategy{surge, unavailable}
}

// A Namespace has the objects that decide whether the pods in it can surge.
type Namespace struct {
	Budgets  []policyv1.PodDisruptionBudget
	Services []corev1.Service
	// SharedClaims has the names of the claims that several nodes can mount at once.
	SharedClaims map[string]bool
}

// Namespace reads a namespace. If the user may not list claims, none counts as shared.
func (r *Reader) Namespace(ctx context.Context, name string) (n Namespace, err error) {
	n.Budgets, err = list[policyv1.PodDisruptionBudget](ctx, r, "/apis/policy/v1/namespaces", name, "poddisruptionbudgets")
	if err != nil {
		return Namespace{}, err
	}

	n.Services, err = list[corev1.Service](ctx, r, "/api/v1/namespaces", name, "services")
	if err != nil {
		return Namespace{}, err
	}

	all, err := list[corev1.PersistentVolumeClaim](ctx, r, "/api/v1/namespaces", name, claims)
	if err != nil && !IsDenied(err) {
		return Namespace{}, err
	}

	n.SharedClaims = map[string]bool{}
	for _, claim := range all {
		modes := claim.Spec.AccessModes
		n.SharedClaims[claim.Name] = slices.Contains(modes, corev1.ReadWriteMany) || slices.Contains(modes, corev1.ReadOnlyMany)
	}

	return n, nil
}

// ClaimsOf returns the names of the claims that a pod mounts. A volume that names a cloud's disk directly counts as a claim that is
// not shared.
func ClaimsOf(p *corev1.Pod) (names []string) {
	for _, v := range p.Spec.Volumes {
		switch {
		case v.PersistentVolumeClaim != nil:
			names = append(names, v.PersistentVolumeClaim.ClaimName)
		case v.AWSElasticBlockStore != nil, v.GCEPersistentDisk != nil, v.AzureDisk != nil, v.Cinder != nil, v.ISCSI != nil, v.RBD != nil:
			names = append(names, "of volume "+v.Name)
		}
	}

	return names
}

// WhyNoSurge says why the successor of a Deployment's pod cannot start before that pod stops; empty if it can. The pod has some labels,
// and mounts the claims that [ClaimsOf] returns. Whether a node and the quota have room shows only when it is tried.
func WhyNoSurge(strategy Strategy, podLabels map[string]string, podClaims []string, n Namespace) string {
	if strategy.MaxSurge == 0 {
		return "its strategy allows no surge"
	}

	for _, claim := range podClaims {
		if !n.SharedClaims[claim] {
			return "only one node can mount the claim " + claim
		}
	}

	// The pod leaves its ReplicaSet by losing a label, and must not leave a Service or a budget with that.
	whenReleased := maps.Clone(podLabels)
	delete(whenReleased, appsv1.DefaultDeploymentUniqueLabelKey)

	for _, service := range n.Services {
		selector := labels.SelectorFromValidatedSet(service.Spec.Selector)
		if selector.Matches(labels.Set(podLabels)) && !selector.Matches(labels.Set(whenReleased)) {
			return fmt.Sprintf("Service %s selects it by the label %s", service.Name, appsv1.DefaultDeploymentUniqueLabelKey)
		}
	}

	for _, budget := range n.Budgets {
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		switch {
		case err != nil || !selector.Matches(labels.Set(podLabels)):
			continue
		case forbidsEvictions(budget.Spec):
			return "PodDisruptionBudget " + budget.Name + " forbids all evictions"
		case !selector.Matches(labels.Set(whenReleased)):
			return fmt.Sprintf("PodDisruptionBudget %s selects it by the label %s", budget.Name, appsv1.DefaultDeploymentUniqueLabelKey)
		}
	}

	return ""
}

// forbidsEvictions reports whether a budget allows no eviction, however many replicas there are. The Kubernetes documentation gives such a
// budget the meaning "ask me first". The API server would allow the eviction during a surge, so Muster has to respect that by itself.
func forbidsEvictions(budget policyv1.PodDisruptionBudgetSpec) bool {
	if limit := budget.MaxUnavailable; limit != nil {
		return limit.String() == "0" || limit.String() == "0%"
	}

	return budget.MinAvailable != nil && budget.MinAvailable.String() == "100%"
}
