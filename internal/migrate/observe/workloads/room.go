package workloads

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// roomIndex estimates whether a pod's successor gets a node while the pod still runs. It knows the scheduler's usual reasons: selectors,
// taints, requests, host ports and a workload's anti-affinity to itself.
type roomIndex struct {
	nodes map[string]*nodeRoom
	// nodesOf has the nodes of each workload's pods.
	nodesOf map[health.Ref][]*nodeRoom
}

type nodeRoom struct {
	*corev1.Node
	// leaving is what the pods that a drain evicts request.
	free, leaving corev1.ResourceList
	// isSurged is true if the node's replacement joins before the node is drained.
	isSurged bool
}

// newRoomIndex returns an index of empty nodes. capacity is nil if no group surges.
func newRoomIndex(nodes nodesByInstance, groups map[string]cluster.Group, capacity *audit.Capacity) *roomIndex {
	x := &roomIndex{nodes: map[string]*nodeRoom{}, nodesOf: map[health.Ref][]*nodeRoom{}}
	for name, g := range groups {
		n := &nodeRoom{Node: nodes[name][0], free: corev1.ResourceList{}, leaving: corev1.ResourceList{}}
		n.isSurged = g.Karpenter || capacity != nil && capacity.Surge[g.Name] > 0
		addResources(n.free, n.Status.Allocatable)
		x.nodes[name] = n
	}

	return x
}

func (x *roomIndex) recordPod(p *corev1.Pod) {
	n := x.nodes[p.Spec.NodeName]
	if n == nil || health.IsFinished(p) {
		return
	}

	requests := requestsOf(p)
	if health.IsEvictable(p) {
		addResources(n.leaving, requests)
	}
	for name, amount := range requests {
		free := n.free[name]
		free.Sub(amount)
		n.free[name] = free
	}

	_, workload := health.OwnersOf(p)
	x.nodesOf[workload] = append(x.nodesOf[workload], n)
}

// fitsSuccessorOf is called after all pods are recorded.
func (x *roomIndex) fitsSuccessorOf(p *corev1.Pod) bool { return x.fitsApart(p, exclusiveKeys(p)) }

// fitsApart reports whether a successor gets a node that shares no value of some topology keys with the workload's pods.
func (x *roomIndex) fitsApart(p *corev1.Pod, keys []string) bool {
	own := x.nodes[p.Spec.NodeName]

	// The replacement is as large as the node, and differs from it only in its name.
	isExclusiveBeyondNode := slices.ContainsFunc(keys, func(key string) bool { return key != corev1.LabelHostname && own.Labels[key] != "" })
	if own.isSurged && !isExclusiveBeyondNode {
		return true
	}

	_, workload := health.OwnersOf(p)
	requests := requestsOf(p)
	for _, n := range x.nodes {
		if n != own && n.admits(p) && n.hasFree(requests) && !n.sharesDomain(keys, x.nodesOf[workload]) {
			return true
		}
	}

	return false
}

func (n *nodeRoom) admits(p *corev1.Pod) bool {
	taints := slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t corev1.Taint) bool { return t.Effect == corev1.TaintEffectPreferNoSchedule })

	return !n.Spec.Unschedulable && health.NodeProblem(n.Node) == "" && selects(p, n.Name, n.Labels) && toleratesAll(p.Spec.Tolerations, taints)
}

func (n *nodeRoom) hasFree(requests corev1.ResourceList) bool {
	for name, amount := range requests {
		if !amount.IsZero() && amount.Cmp(n.free[name]) > 0 {
			return false
		}
	}

	return true
}

// sharesDomain reports whether the node has the same value of a topology key as one of some others.
func (n *nodeRoom) sharesDomain(keys []string, others []*nodeRoom) bool {
	for _, key := range keys {
		for _, other := range others {
			if other == n || n.Labels[key] != "" && n.Labels[key] == other.Labels[key] {
				return true
			}
		}
	}

	return false
}

// exclusiveKeys returns the topology keys of which no two pods of a workload can share a value.
func exclusiveKeys(p *corev1.Pod) (keys []string) {
	for _, c := range p.Spec.Containers {
		if slices.ContainsFunc(c.Ports, func(port corev1.ContainerPort) bool { return port.HostPort != 0 }) {
			keys = append(keys, corev1.LabelHostname)
		}
	}
	if p.Spec.Affinity == nil || p.Spec.Affinity.PodAntiAffinity == nil {
		return keys
	}

	for _, term := range p.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		selector, err := metav1.LabelSelectorAsSelector(term.LabelSelector)
		if err == nil && selector.Matches(labels.Set(p.Labels)) {
			keys = append(keys, term.TopologyKey)
		}
	}

	return keys
}

// requestsOf returns what a pod takes of its node while it runs.
func requestsOf(p *corev1.Pod) corev1.ResourceList {
	total := resourcehelper.PodRequests(p, resourcehelper.PodResourcesOptions{})
	total[corev1.ResourcePods] = *resource.NewQuantity(1, resource.DecimalSI)

	return total
}

func addResources(total, more corev1.ResourceList) {
	for name, amount := range more {
		sum := total[name]
		sum.Add(amount)
		total[name] = sum
	}
}
