package rollout

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// A MarkedNode is marked for replacement by add-ons that were changed and changed back. Such a change restarts no pod of Cilium, for example.
type MarkedNode struct {
	*corev1.Node
	// Stale has the pods of those add-ons that have not run throughout, and so may have started with the change.
	Stale []corev1.Pod
}

// Marked returns the Nodes that add-ons have marked since a time. It fails while such an add-on has yet to be applied.
func (a Addons) Marked(ctx context.Context, nodes []*corev1.Node, since time.Time) ([]MarkedNode, error) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *corev1.Node) bool { return !isMarkedByAddon(n, since) })
	if len(nodes) == 0 {
		return nil, nil
	}
	stale, err := a.stalePods(ctx, since)
	if err != nil {
		return nil, err
	}
	return lists.Map(nodes, func(n *corev1.Node) MarkedNode { return MarkedNode{n, stale[n.Name]} }), nil
}

// Unmark removes a Node's mark.
func (a Addons) Unmark(ctx context.Context, node string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null}}}`, kops.NeedsUpdateAnnotation)
	if _, err := a.Kube.CoreV1().Nodes().Patch(ctx, node, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
		return fmt.Errorf("remove %s: %w", kops.NeedsUpdateAnnotation, err)
	}
	return nil
}

// HasSuccessor reports whether, among the pods of a node, a DaemonSet's deleted pod has a successor that is ready.
func HasSuccessor(deleted corev1.Pod, pods []corev1.Pod) bool {
	return slices.ContainsFunc(pods, func(p corev1.Pod) bool {
		return p.UID != deleted.UID && reflect.DeepEqual(p.OwnerReferences, deleted.OwnerReferences) && health.IsReady(&p)
	})
}

// channelsManager is the field manager of kOps's channels, by its user agent (v1.36.2:channels/pkg/cmd/factory.go).
const channelsManager = "kops"

// isMarkedByAddon reports whether kOps's channels has marked a Node since a time. A patch that changes no value leaves the field's manager, and its
// time, as they were.
func isMarkedByAddon(n *corev1.Node, since time.Time) bool {
	_, marked := n.Annotations[kops.NeedsUpdateAnnotation]
	return marked && slices.ContainsFunc(n.ManagedFields, func(m metav1.ManagedFieldsEntry) bool {
		return m.Manager == channelsManager && m.Time != nil && m.Time.After(since) &&
			m.FieldsV1 != nil && bytes.Contains(m.FieldsV1.GetRawBytes(), []byte(kops.NeedsUpdateAnnotation))
	})
}

// stalePods returns, by Node, the pods of the marking add-ons' DaemonSets in which a container has not run throughout since a time.
func (a Addons) stalePods(ctx context.Context, since time.Time) (map[string][]corev1.Pod, error) {
	channel, err := a.channel(ctx)
	if err != nil {
		return nil, err
	}
	marking := slices.DeleteFunc(channel, func(addon addons.Addon) bool { return addon.NeedsRollingUpdate == "" })
	if unapplied, err := a.unappliedOf(ctx, marking); err != nil {
		return nil, err
	} else if len(unapplied) > 0 {
		return nil, fmt.Errorf("the control plane has not applied the add-on %s", unapplied[0].Name)
	}
	stale := map[string][]corev1.Pod{}
	for _, addon := range marking {
		sets, err := a.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "addon.kops.k8s.io/name=" + addon.Name})
		if err != nil {
			return nil, fmt.Errorf("list DaemonSets: %w", err)
		}
		for _, set := range sets.Items {
			pods, err := a.Kube.CoreV1().Pods(set.Namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(set.Spec.Selector)})
			if err != nil {
				return nil, fmt.Errorf("list pods: %w", err)
			}
			for _, p := range pods.Items {
				if metav1.IsControlledBy(&p, &set) && !hasRunSince(p, since) {
					stale[p.Spec.NodeName] = append(stale[p.Spec.NodeName], p)
				}
			}
		}
	}
	return stale, nil
}

func hasRunSince(p corev1.Pod, since time.Time) bool {
	return len(p.Status.ContainerStatuses) > 0 && !slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Running == nil || c.State.Running.StartedAt.After(since)
	})
}
