// Package health answers the questions about one Node or pod: whether it passes kOps's cluster validation (v1.36.2:pkg/validation),
// whether a pod is ready, and which workload it belongs to. It is pure.
package health

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
)

const (
	clusterCritical = "system-cluster-critical"
	nodeCritical    = "system-node-critical"
)

// NodeProblem returns why a Node's conditions fail validation; empty if they pass. A cordon is not a problem.
func NodeProblem(n *corev1.Node) string {
	ready, why := false, ""
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionTrue {
			return "has the condition NetworkUnavailable"
		}
		if c.Type == corev1.NodeReady {
			ready, why = c.Status == corev1.ConditionTrue, humanize.Line(c.Message)
		}
	}

	switch {
	case ready:
		return ""
	case why != "":
		return "is not Ready (" + why + ")"
	}
	return "is not Ready"
}

// Failure is why a pod fails validation.
type Failure struct {
	// Subject names the pod, and Reason continues the sentence.
	Subject, Reason string
}

func (f Failure) String() string { return f.Subject + " " + f.Reason }

// PodFailure returns why a pod fails validation; false if it passes. Only critical pods can fail.
func PodFailure(p *corev1.Pod) (Failure, bool) {
	if !IsCritical(p) || IsTrial(p) || p.Status.Phase == corev1.PodSucceeded {
		return Failure{}, false
	}
	f := Failure{Subject: fmt.Sprintf("%s pod %s/%s", p.Spec.PriorityClassName, p.Namespace, p.Name)}
	var notReady []string
	for _, c := range p.Status.ContainerStatuses {
		switch {
		case c.Ready:
		case c.State.Waiting != nil && c.State.Waiting.Reason != "":
			notReady = append(notReady, c.Name+": "+c.State.Waiting.Reason)
		default:
			notReady = append(notReady, c.Name)
		}
	}
	switch {
	case p.Status.Phase == corev1.PodPending:
		f.Reason = "is pending"
	case p.Status.Phase == corev1.PodUnknown:
		f.Reason = "is in phase Unknown"
	case len(notReady) > 0:
		f.Reason = "is not ready"
	default:
		return Failure{}, false
	}
	if len(notReady) > 0 {
		f.Reason += " (" + strings.Join(notReady, ", ") + ")"
	}
	return f, true
}

// BelongsToNode reports whether a pod's failure is its node's rather than the whole cluster's. Beside the node-critical
// pods, these are the ones that cannot move: those of DaemonSets, and static pods.
func BelongsToNode(p *corev1.Pod) bool {
	owner := metav1.GetControllerOf(p)
	return p.Spec.NodeName != "" && (p.Spec.PriorityClassName == nodeCritical || IsStatic(p) || owner != nil && owner.Kind == "DaemonSet")
}

// IsEvictable reports whether a drain evicts a pod. It leaves static pods, which only the kubelet
// can stop, and those of DaemonSets, which would be recreated at once.
func IsEvictable(p *corev1.Pod) bool {
	c := metav1.GetControllerOf(p)
	return !IsStatic(p) && (c == nil || c.Kind != "DaemonSet")
}
