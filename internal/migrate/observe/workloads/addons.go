package workloads

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// HasOtherNode reports whether a pod selects and tolerates any node but its own. Neither room nor a node's present condition counts.
func HasOtherNode(p *corev1.Pod, nodes []*corev1.Node) bool {
	if hasNodeNameOfTemplate(p) {
		return false
	}

	for _, n := range nodes {
		if n.Name != p.Spec.NodeName && selects(p, n.Name, n.Labels) && toleratesAll(p.Spec.Tolerations, lastingTaints(n)) {
			return true
		}
	}

	return false
}

// lastingTaints returns the taints that keep pods off a node, without those that Kubernetes sets for its conditions.
func lastingTaints(n *corev1.Node) (taints []corev1.Taint) {
	for _, t := range n.Spec.Taints {
		if t.Effect != corev1.TaintEffectPreferNoSchedule && !strings.HasPrefix(t.Key, "node.kubernetes.io/") {
			taints = append(taints, t)
		}
	}

	return taints
}

// addonIndex finds the workloads that are down while the only control-plane node is replaced.
type addonIndex struct {
	// node is empty unless the control plane has one node.
	node  string
	nodes []*corev1.Node
	// confined has the workloads with a pod that no other node can run.
	confined map[health.Ref]bool
}

func newAddonIndex(nodes nodesByInstance, groups map[string]cluster.Group) *addonIndex {
	x := &addonIndex{confined: map[health.Ref]bool{}}

	var controlPlane []string
	for name, g := range groups {
		x.nodes = append(x.nodes, nodes[name][0])
		if g.Role == cluster.RoleControlPlane {
			controlPlane = append(controlPlane, name)
		}
	}
	if len(controlPlane) == 1 {
		x.node = controlPlane[0]
	}

	return x
}

// recordPod leaves out the pods that do not come back: those without a controller, those of Jobs, and dns-controller.
func (x *addonIndex) recordPod(p *corev1.Pod) {
	if x.node == "" || p.Spec.NodeName != x.node || !health.IsEvictable(p) || !health.IsLive(p) {
		return
	}

	owner, workload := health.OwnersOf(p)
	comesBack := owner != health.Ref{} && !health.RunsOnce(p) && !health.IsDNSController(p)
	if !comesBack || HasOtherNode(p, x.nodes) {
		return
	}

	x.confined[workload] = true
}

// names returns the confined workloads, sorted. Those outside kube-system have their namespace.
func (x *addonIndex) names() (all []string) {
	for workload := range x.confined {
		name := workload.Name
		if workload.Namespace != metav1.NamespaceSystem {
			name = workload.Namespace + "/" + name
		}
		all = append(all, humanize.Line(name))
	}
	slices.Sort(all)

	return slices.Compact(all)
}
