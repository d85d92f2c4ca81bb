// Package probepod has what Muster's probe pods share. The kubelet runs a pod's probes from its node, against any host. So a pod of
// pause containers can test a path, and no other image has to be trusted or pulled.
package probepod

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/kube/typed"
)

const (
	managedBy = "app.kubernetes.io/managed-by"
	// eventBurst is how many events a kubelet reports for a pod before it drops all but one in five minutes
	// (client-go:tools/record/events_cache.go, defaultSpamBurst).
	eventBurst = 25
)

// New returns a pod in a node's host network that has no containers yet. It has no priority, with which it would evict others.
// lifetime ends the pod of a process that was killed.
func New(name, node string, lifetime time.Duration) *corev1.Pod {
	return &corev1.Pod{
		Name: name, Labels: map[string]string{managedBy: "muster"},
		Spec: corev1.PodSpec{
			NodeName: node, HostNetwork: true, RestartPolicy: corev1.RestartPolicyNever, AutomountServiceAccountToken: new(false),
			TerminationGracePeriodSeconds: new(int64(0)), ActiveDeadlineSeconds: new(int64(lifetime.Seconds())),
			Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		},
	}
}

// Ensure returns the pod in kube-system that has the name of want, and creates want if there is none.
func Ensure(ctx context.Context, client typed.Client, want *corev1.Pod) (*corev1.Pod, error) {
	pods := client.CoreV1().Pods(metav1.NamespaceSystem)
	pod, err := pods.Get(ctx, want.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return pods.Create(ctx, want, metav1.CreateOptions{})
	}
	return pod, err
}

// IsRefused reports whether an admission policy, a webhook or a quota has refused to create a pod.
func IsRefused(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || strings.Contains(err.Error(), "admission webhook")
}

// Events returns the events of a pod, and whether the kubelet may be dropping further ones. A new pod gets new events.
func Events(ctx context.Context, client typed.Client, pod *corev1.Pod) (events []corev1.Event, dropping bool, _ error) {
	list, err := client.CoreV1().Events(pod.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(pod.UID)})
	if err != nil {
		return nil, false, fmt.Errorf("list the events of pod %s: %w", pod.Name, err)
	}
	var reported int32
	for _, event := range list.Items {
		reported += max(event.Count, 1)
	}
	return list.Items, reported >= eventBurst, nil
}

// Delete deletes a pod in kube-system, if it exists.
func Delete(ctx context.Context, client typed.Client, name string) error {
	if err := client.CoreV1().Pods(metav1.NamespaceSystem).Delete(ctx, name, *metav1.NewDeleteOptions(0)); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete pod %s: %w", name, err)
	}
	return nil
}

// DeleteAll deletes the probe pods whose names have a prefix, also those of a killed process.
func DeleteAll(ctx context.Context, client typed.Client, prefix string) error {
	left, err := client.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: managedBy + "=muster"})
	if err != nil {
		return fmt.Errorf("list probe pods: %w", err)
	}
	for _, p := range left.Items {
		if !strings.HasPrefix(p.Name, prefix) {
			continue
		}
		if err := Delete(ctx, client, p.Name); err != nil {
			return err
		}
	}
	return nil
}
