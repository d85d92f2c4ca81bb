package kopstest

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	corev1 "k8s.io/api/core/v1"
)

// CutOffPods makes the pods of the nodes for which cut is true unreachable from other nodes, as without a route.
func (b *Booter) CutOffPods(cut func(node string) bool) { b.cutOff.Store(&cut) }

// podAddress returns the address of every pod on a node.
func podAddress(node string) string {
	sum := crc32.ChecksumIEEE([]byte(node))
	return fmt.Sprintf("100.%d.%d.%d", 96+byte(sum>>16)%32, byte(sum>>8), byte(sum))
}

// runTrafficPod starts a pod in the pod network, or runs the probe of one in the host network once. The events are those of
// kubernetes:pkg/kubelet/prober/prober.go, with the errors of Go's dialer.
func (b *Booter) runTrafficPod(ctx context.Context, there map[string]place, at place, p corev1.Pod) error {
	status := at.runs()
	if !p.Spec.HostNetwork {
		if p.Status.Phase != "" && p.Status.Phase != corev1.PodPending {
			return nil
		}
		status.PodIP = podAddress(at.node.Name)
		status.PodIPs = []corev1.PodIP{{IP: status.PodIP}}
		return b.report(ctx, p, at.admit(status))
	}
	container, failure := p.Spec.Containers[0], "i/o timeout"
	socket, cut := container.ReadinessProbe.TCPSocket, b.cutOff.Load()
	for node := range there {
		if podAddress(node) == socket.Host && (cut == nil || !(*cut)(node)) {
			failure = "connect: connection refused"
		}
	}
	message := fmt.Sprintf("Readiness probe failed: dial tcp %s:%s: %s", socket.Host, socket.Port.String(), failure)
	event := containerEvent(p, container.Name, corev1.EventTypeWarning, "Unhealthy", message)
	return errors.Join(b.report(ctx, p, status), b.recordEvents(ctx, p, []corev1.Event{event}))
}

// admit returns the status of a new pod, which is another if the node is full (as in kubernetes/test-infra#31282).
func (at place) admit(status corev1.PodStatus) corev1.PodStatus {
	if room, limited := at.node.Status.Allocatable[corev1.ResourcePods]; limited && room.IsZero() {
		message := "Pod was rejected: Node didn't have enough resource: pods, requested: 1, used: 0, capacity: 0"
		return corev1.PodStatus{Phase: corev1.PodFailed, Reason: "OutOfpods", Message: message}
	}
	return status
}
