package drain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-dev/muster/internal/lists"
)

// This file says what keeps a drain from ending.

// BlockedError reports a drain that did not complete.
type BlockedError struct {
	Node string
	Pods []BlockedPod // evictable pods still on the node; empty if they could not be listed
	Err  error        // what ended the drain
}

// BlockedPod is a pod that was not evicted.
type BlockedPod struct {
	Pod    string // namespace/name
	Budget string // namespace/name of the PodDisruptionBudget that allows no disruption; empty if none
	Why    string // any other reason, such as that it is terminating
}

// String returns the pod and what blocks it.
func (h BlockedPod) String() string {
	switch {
	case h.Budget != "":
		return h.Pod + " (PodDisruptionBudget " + h.Budget + " allows no disruption)"
	case h.Why != "":
		return h.Pod + " (" + h.Why + ")"
	}
	return h.Pod
}

// Error names the first three pods and what blocks them.
func (b *BlockedError) Error() string {
	const most = 3
	names := lists.Map(b.Pods[:min(most, len(b.Pods))], BlockedPod.String)
	if more := len(b.Pods) - most; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	if len(names) == 0 {
		return fmt.Sprintf("drain node %s: %v", b.Node, b.Err)
	}
	return fmt.Sprintf("drain node %s: blocked by %s: %v", b.Node, strings.Join(names, ", "), b.Err)
}

// Advice says how to get past the first pod; empty if no budget holds it.
func (b *BlockedError) Advice() string {
	if len(b.Pods) == 0 || b.Pods[0].Budget == "" {
		return ""
	}

	return "let PodDisruptionBudget " + b.Pods[0].Budget + " allow a disruption: add a replica, make its other pods ready, or relax it. " +
		"If an operator keeps that budget, change the custom resource that owns it"
}

// Unwrap returns what ended the drain.
func (b *BlockedError) Unwrap() error { return b.Err }

// listRemainingPods lists the evictable pods still on the node, those blocked by a budget
// first. readsBudgets selects the namespaces that are worth a request.
func (d *drainer) listRemainingPods(ctx context.Context, readsBudgets func(namespace string) bool) ([]BlockedPod, error) {
	pods, err := d.listEvictablePods(ctx)
	if err != nil {
		return nil, err
	}
	budgets := map[string][]policyv1.PodDisruptionBudget{}
	var all []BlockedPod
	for _, p := range pods {
		h := BlockedPod{Pod: p.Namespace + "/" + p.Name}
		if p.DeletionTimestamp != nil {
			h.Why = "terminating; its grace period ends at " + p.DeletionTimestamp.UTC().Format(time.RFC3339)
			all = append(all, h)
			continue
		}
		if _, known := budgets[p.Namespace]; !known && readsBudgets(p.Namespace) {
			found, err := d.Client.PolicyV1().PodDisruptionBudgets(p.Namespace).List(ctx, metav1.ListOptions{})
			if err != nil {
				return nil, fmt.Errorf("list PodDisruptionBudgets of %s: %w", p.Namespace, err)
			}
			budgets[p.Namespace] = found.Items
		}
		for _, b := range budgets[p.Namespace] {
			if b.Status.DisruptionsAllowed == 0 && budgetSelectsPod(b, p) {
				h.Budget = b.Namespace + "/" + b.Name
			}
		}
		all = append(all, h)
	}
	slices.SortStableFunc(all, func(a, b BlockedPod) int {
		return cmp.Or(strings.Compare(b.Budget, a.Budget), strings.Compare(a.Pod, b.Pod))
	})
	return all, nil
}

func (d *drainer) wasRefusedIn(namespace string) bool {
	_, wasRefused := d.refusedIn.Load(namespace)
	return wasRefused
}

func budgetSelectsPod(b policyv1.PodDisruptionBudget, p corev1.Pod) bool {
	s, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	return err == nil && s.Matches(labels.Set(p.Labels))
}
