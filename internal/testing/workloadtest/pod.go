package workloadtest

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// pod is a Pod with its state.
type pod struct {
	corev1.Pod
	key      string
	encoded  []byte // in protobuf; nil after a change
	workload *workload
	owner    *object
	revision int
	node     *node
	gone     bool
	works    bool // see [Record]
	// double is the working successor of a released pod that works, and the other way round.
	double *pod
	// formerOwner is the ReplicaSet from which the pod was last released. It has wanted no pods since unwantedSince.
	formerOwner   *object
	unwantedSince time.Time

	isForeign bool
	// imageOf is the workload whose image the pod runs, and whose faults it has. It may be nil for a foreign pod.
	imageOf *workload

	isAttached      bool // its claim is attached to its node
	hasStarted      bool // its program has finished starting
	lacksDependency bool
	isHung          bool

	schedulingFailures int
	scheduleAfter      time.Time
	failures           int // of its attempts to start
	pullFailures       int
	crashes            int
}

// The back-off of image pulls and of restarts (pkg/kubelet/kubelet.go).
const (
	firstBackOff   = 10 * time.Second
	longestBackOff = 5 * time.Minute
)

const (
	containerName = "main"
	// resync is when the kubelet looks again at a pod that it could not start: after 10 s with jitter (pkg/kubelet/pod_workers.go).
	resync      = 12 * time.Second
	probePeriod = 10 * time.Second
	crashAfter  = 3 * time.Second
)

func (p *pod) image() string { return p.Spec.Containers[0].Image }

// repository returns the pod's image without its tag or digest.
func (p *pod) repository() string {
	image, _, _ := strings.Cut(p.image(), "@")
	repository, _, _ := strings.Cut(image, ":")
	return repository
}

// imageID is the image's repository with its digest, as containerd reports it (internal/cri/server/container_status.go).
func (p *pod) imageID() string {
	return fmt.Sprintf("%s@sha256:%x", p.repository(), sha256.Sum256([]byte(p.image())))
}

func (p *pod) container() *corev1.ContainerStatus { return &p.Status.ContainerStatuses[0] }

func (p *pod) reference() corev1.ObjectReference {
	return corev1.ObjectReference{APIVersion: "v1", Kind: "Pod", Namespace: p.Namespace, Name: p.Name, UID: p.UID}
}

func (p *pod) isReady() bool {
	return len(p.Status.ContainerStatuses) > 0 && p.container().Ready
}

func (p *pod) hasFinished() bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// isAlive reports whether a pod has not been deleted, and has not lost its machine.
func (p *pod) isAlive() bool {
	hasLostMachine := p.node != nil && p.node.terminated
	return !p.gone && p.DeletionTimestamp == nil && !hasLostMachine
}

// searchPods returns the place of a key among the pods.
func (c *Cluster) searchPods(key string) int {
	at, _ := slices.BinarySearchFunc(c.pods, key, func(p *pod, key string) int { return strings.Compare(p.key, key) })
	return at
}

func (c *Cluster) findPod(namespace, name string) *pod {
	key := namespace + "/" + name

	at := c.searchPods(key)
	if at == len(c.pods) || c.pods[at].key != key {
		return nil
	}

	return c.pods[at]
}

// touch gives a changed pod a new resource version, and tells its controller.
func (c *Cluster) touch(p *pod) {
	c.serial++
	p.ResourceVersion, p.encoded = strconv.Itoa(c.serial), nil
	c.queueSync(p.workload)
	c.watchReadiness(p.workload)
}

// whileAlive calls do after a delay, unless the pod has been deleted or its machine has ended by then.
func (c *Cluster) whileAlive(p *pod, delay time.Duration, do func()) {
	c.after(delay, func() {
		if p.isAlive() {
			do()
		}
	})
}

func (c *Cluster) setCondition(p *pod, kind corev1.PodConditionType, holds bool, reason, message string) {
	defer c.touch(p)

	condition := corev1.PodCondition{Type: kind, Status: corev1.ConditionFalse, Reason: reason, Message: message, LastTransitionTime: metav1.NewTime(c.now)}
	if holds {
		condition.Status = corev1.ConditionTrue
	}

	for i, old := range p.Status.Conditions {
		if old.Type != kind {
			continue
		}

		if old.Status == condition.Status {
			condition.LastTransitionTime = old.LastTransitionTime
		}
		p.Status.Conditions[i] = condition

		return
	}

	p.Status.Conditions = append(p.Status.Conditions, condition)
}

// setContainer reports the container's state, and the conditions that follow from it (pkg/kubelet/status/generate.go).
func (c *Cluster) setContainer(p *pod, state corev1.ContainerState, ready bool) {
	// The containers of a foreign pod share the fate of its first.
	for i := 1; i < len(p.Status.ContainerStatuses); i++ {
		p.Status.ContainerStatuses[i].State, p.Status.ContainerStatuses[i].Ready = state, ready
	}

	status := p.container()
	if status.Ready != ready {
		c.note(p.workload, fmt.Sprint(p.Name, " has Ready ", ready))
	}
	status.State, status.Ready, status.Started = state, ready, new(state.Running != nil)

	reason, message := "", ""
	switch {
	case p.Status.Phase == corev1.PodSucceeded:
		reason = "PodCompleted"
	case p.Status.Phase == corev1.PodFailed:
		reason = "PodFailed"
	case !ready:
		reason, message = "ContainersNotReady", "containers with unready status: ["+containerName+"]"
	}

	c.setCondition(p, corev1.PodReady, ready, reason, message)
	c.setCondition(p, corev1.ContainersReady, ready, reason, message)
}

func (c *Cluster) setWaiting(p *pod, reason, message string) {
	c.setContainer(p, corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}, false)
}
