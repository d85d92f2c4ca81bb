package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

type machineKind int

const (
	controlPlaneNodes machineKind = iota + 1
	oldWorkers
	newWorkers
)

// A defect is what is wrong with a machine from its boot on.
type defect int

const (
	crashingCNI defect = iota + 1
	networkUnavailable
	notReady
	neverRegisters
)

// A fakeMachine is an instance, and when the booter saw it change.
type fakeMachine struct {
	cloud.Instance
	kind   machineKind
	nth    int // of its kind, from 0
	faulty bool

	launched, registered, terminated time.Time
}

// machines boots the instances of one run of kOps or Muster, and records what happens to them.
type machines struct {
	fault fault
	// bootTime returns how long the nth new worker takes to register. If nil, no time.
	bootTime func(nth int) time.Duration

	site *site
	kube kubernetes.Interface

	mu           sync.Mutex     // guards what follows
	all          []*fakeMachine // in order of launch
	observations int
}

var _ kopstest.NodeEditor = (*machines)(nil)

// Prepare implements [kopstest.Environment].
func (ms *machines) Prepare(ctx context.Context, seen *observe.Cluster) error {
	if err := ms.site.Prepare(ctx, seen); err != nil {
		return err
	}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.observations++
	living := make(map[string]bool)
	for _, g := range seen.Cloud.Groups {
		for _, i := range g.Living() {
			if living[i.ID] = true; ms.find(i.ID) == nil {
				ms.add(g, i)
			}
		}
	}
	for _, m := range ms.all {
		if !living[m.ID] && m.terminated.IsZero() {
			m.terminated = time.Now()
		}
	}
	return nil
}

func (ms *machines) add(g cloud.Group, i cloud.Instance) {
	m := &fakeMachine{Instance: i, kind: oldWorkers, launched: time.Now()}
	switch {
	case g.Role == cluster.RoleControlPlane:
		m.kind = controlPlaneNodes
	case i.Version == g.Template.Version:
		m.kind = newWorkers
	}
	for _, earlier := range ms.all {
		if earlier.kind == m.kind {
			m.nth++
		}
	}
	m.faulty = m.kind == ms.fault.kind && m.nth >= ms.fault.except
	ms.all = append(ms.all, m)
}

func (ms *machines) find(id string) *fakeMachine {
	if n := slices.IndexFunc(ms.all, func(m *fakeMachine) bool { return m.ID == id }); n >= 0 {
		return ms.all[n]
	}
	return nil
}

func (ms *machines) has(m *fakeMachine, d defect) bool { return m.faulty && ms.fault.defect == d }

// Boot implements [kopstest.Environment]. Each node gets the pod of a CNI add-on.
func (ms *machines) Boot(ctx context.Context, _ cloud.Group, i cloud.Instance) error {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m := ms.find(i.ID)
	if ms.has(m, neverRegisters) || m.kind == newWorkers && ms.bootTime != nil && time.Since(m.launched) < ms.bootTime(m.nth) {
		return errors.New("the kubelet has not started")
	}
	pod := kubetest.RunningPod(metav1.NamespaceSystem, cniName+"-"+i.ID, i.ID, cniName, cniLabels)
	pod.OwnerReferences[0].Kind, pod.Spec.PriorityClassName = "DaemonSet", "system-node-critical"
	pods := ms.kube.CoreV1().Pods(pod.Namespace)
	if _, err := pods.Create(ctx, &pod, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	container := corev1.ContainerStatus{Name: pod.Spec.Containers[0].Name, Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
	if ms.has(m, crashingCNI) { // the pod's phase stays Running (Kubernetes documentation, "Pod Lifecycle")
		container.Ready, container.RestartCount = false, 3
		container.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		pod.Status.Conditions[0].Status = corev1.ConditionFalse
	}
	pod.UID, pod.Status.HostIP, pod.Status.ContainerStatuses = "", i.Addr.String(), []corev1.ContainerStatus{container}
	_, err := pods.UpdateStatus(ctx, &pod, metav1.UpdateOptions{})
	return err
}

const cniName = "cilium"

var cniLabels = map[string]string{"k8s-app": cniName}

// EditNode implements [kopstest.NodeEditor].
func (ms *machines) EditNode(n *corev1.Node) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	m := ms.find(n.Name)
	m.registered = time.Now()
	// kOps finds a pod's node by its host IP. The first address is that of the fake kubelet, which all nodes share.
	n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: m.Addr.String()})
	switch {
	case ms.has(m, notReady):
		n.Status.Conditions[0].Status = corev1.ConditionFalse
	case ms.has(m, networkUnavailable):
		n.Status.Conditions = append(n.Status.Conditions, corev1.NodeCondition{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue})
	}
}

// settle waits until Nodes and pods reflect all changes so far: for the look that is under way, a whole one, and the start
// of the next.
func (ms *machines) settle(ctx context.Context) error {
	observations := func() int {
		ms.mu.Lock()
		defer ms.mu.Unlock()
		return ms.observations
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for until := observations() + 3; observations() < until; {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("wait for the fake nodes: %w", ctx.Err())
		}
	}
	return nil
}

// forget drops a machine that the test itself terminated.
func (ms *machines) forget(id string) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.all = slices.DeleteFunc(ms.all, func(m *fakeMachine) bool { return m.ID == id })
}

// list returns a copy of all machines.
func (ms *machines) list() (all []fakeMachine) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, m := range ms.all {
		all = append(all, *m)
	}
	return all
}

// faultyInstance returns the first instance that has the fault, if any.
func (ms *machines) faultyInstance() string {
	for _, m := range ms.list() {
		if m.faulty {
			return m.ID
		}
	}
	return ""
}
