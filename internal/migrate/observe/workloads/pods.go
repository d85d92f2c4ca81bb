package workloads

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// isBare reports whether nothing would create the pod again. The kubelet ends the name of a static pod with that of its node.
func isBare(p *corev1.Pod) bool {
	owner, _ := health.OwnersOf(p)
	isStatic := health.IsStatic(p) || p.Namespace == metav1.NamespaceSystem && strings.HasSuffix(p.Name, "-"+p.Spec.NodeName)

	return owner == health.Ref{} && health.IsLive(p) && !isStatic && !health.IsMusters(p)
}
