package workloads

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// podSummary has only the fields that are needed, which makes a large cluster much cheaper to decode.
type podSummary struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		NodeName, PriorityClassName string
		HostNetwork                 bool
		NodeSelector                map[string]string
		Affinity                    struct{ NodeAffinity *corev1.NodeAffinity }
		Tolerations                 []corev1.Toleration
		Volumes                     []struct {
			Name                  string
			PersistentVolumeClaim *corev1.PersistentVolumeClaimVolumeSource
			Ephemeral             *struct{}
			HostPath              *corev1.HostPathVolumeSource
		}
	}
	Status corev1.PodStatus
}

func (s podSummary) toPod() *corev1.Pod {
	return &corev1.Pod{ObjectMeta: s.Metadata, Spec: corev1.PodSpec{NodeName: s.Spec.NodeName, PriorityClassName: s.Spec.PriorityClassName}, Status: s.Status}
}

// isOver reports whether the pod has finished, or is being deleted.
func (s podSummary) isOver() bool {
	return s.Metadata.DeletionTimestamp != nil || s.Status.Phase == corev1.PodSucceeded || s.Status.Phase == corev1.PodFailed
}

func (s podSummary) isStatic() bool {
	_, isMirror := s.Metadata.Annotations[corev1.MirrorPodAnnotationKey]

	return isMirror
}

// isBare reports whether nothing would create the pod again. The kubelet ends the name of a static pod with that of its node, and Muster
// creates its probes where it needs them.
func (s podSummary) isBare() bool {
	name := s.Metadata.Name
	isOfSystem := s.Metadata.Namespace == metav1.NamespaceSystem && (strings.HasPrefix(name, "muster-") || strings.HasSuffix(name, "-"+s.Spec.NodeName))

	return metav1.GetControllerOfNoCopy(&s.Metadata) == nil && !s.isOver() && !s.isStatic() && !isOfSystem
}

// controllerKey is the same for pods that were created from one template. A pod without a controller has none.
func (s podSummary) controllerKey() string {
	owner := metav1.GetControllerOfNoCopy(&s.Metadata)
	if owner == nil {
		return ""
	}

	return s.Metadata.Namespace + "/" + owner.Kind + "/" + owner.Name
}

// workload returns the kind and the name of the pod's controller, or its own. The ReplicaSet of a Deployment has the Deployment's name
// and the hash of its template.
func (s podSummary) workload() (kind, name string) {
	owner := metav1.GetControllerOfNoCopy(&s.Metadata)
	if owner == nil {
		return "Pod", s.Metadata.Name
	}

	deployment, hasHash := strings.CutSuffix(owner.Name, "-"+s.Metadata.Labels["pod-template-hash"])
	if owner.Kind == "ReplicaSet" && hasHash {
		return "Deployment", deployment
	}

	return owner.Kind, owner.Name
}
