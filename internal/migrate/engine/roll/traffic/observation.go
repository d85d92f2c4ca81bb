package traffic

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// Observation is what a roll has seen of the workers and pods.
type Observation struct {
	Workers []Worker
	Pods    []Pod
}

// Worker is an instance of a group of workers.
type Worker struct {
	ID string
	// Group is the name of its instance group. BalancedGroup is the ID of that group if it is attached to load balancers.
	Group, BalancedGroup string
	// Outdated workers are to be replaced.
	Outdated bool
	// Surged is true if its replacement is launched before its termination, and Detached if it has left its group for that.
	Surged, Detached bool

	// Node is empty until it has registered, at the time Joined.
	Node   string
	Joined time.Time
	// Ready is true if the Node works, and Excluded if it has the label that keeps it out of the load balancers of Services.
	Ready, Excluded bool
	// Draining is true if Muster has cordoned the Node.
	Draining bool
	// Interrupted is true if it is about to end without Muster.
	Interrupted bool
}

// Pod is what the rules need to know of a pod.
type Pod struct {
	uid                 types.UID
	namespace, name     string
	labels              map[string]string
	node, ip            string
	hostPorts           []int
	created, readySince time.Time
	ready, terminating  bool
	// movable pods are evicted. The others run until their node is terminated.
	movable bool
}

// Summarize returns what the rules need to know of a pod that has not finished.
func Summarize(p *corev1.Pod) Pod {
	summary := Pod{
		uid: p.UID, namespace: p.Namespace, name: p.Name, labels: p.Labels, node: p.Spec.NodeName, ip: p.Status.PodIP,
		created: p.CreationTimestamp.Time, readySince: health.ReadyCondition(p).LastTransitionTime.Time,
		ready: health.IsReady(p), terminating: p.DeletionTimestamp != nil, movable: health.IsEvictable(p),
	}

	// The API server sets hostPort for the ports of a pod in the host's network too.
	for _, c := range p.Spec.Containers {
		for _, port := range c.Ports {
			if port.HostPort != 0 {
				summary.hostPorts = append(summary.hostPorts, int(port.HostPort))
			}
		}
	}

	return summary
}
