// Package bootprobe finds out whether a new control-plane instance can work, before it is a Node. It runs pods on a control-plane node
// that works, which has the same IAM role, security group and registries. The pods run no program but pause.
package bootprobe

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/handover"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
)

const (
	bootPod = "muster-boot-probe"
	// kubeletPort opens when nodeup has finished.
	kubeletPort    = 10250
	requestTimeout = 10 * time.Second
	// lifetime ends the pod of a process that was killed.
	lifetime = 2 * time.Hour
)

// Boot is a [handover.Prober]. The kubelet runs a pod's probes from its node, against any host. A startup probe stays passed, so a
// port that was open only briefly is not missed.
type Boot struct {
	Kube typed.Client
	// PauseImage returns an image that a node does not have to pull.
	PauseImage func(ctx context.Context, node string) (string, error)
}

var _ handover.Prober = Boot{}

// Stage returns how far the instance with an address has booted. It creates the pod if there is none.
func (b Boot) Stage(ctx context.Context, node string, addr netip.Addr) (handover.Stage, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	pod, err := b.Kube.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, bootPod, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return handover.NodeupRuns, b.create(ctx, node, addr)
	case err != nil:
		return handover.NodeupRuns, fmt.Errorf("read pod %s: %w", bootPod, err)
	case pod.Spec.Containers[0].StartupProbe.TCPSocket.Host != addr.String(): // a killed process has left it
		return handover.NodeupRuns, b.Stop(ctx)
	}
	answered := func(port int) bool {
		return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.Name == containerFor(port) && c.Ready })
	}
	switch {
	case answered(kops.APIPort):
		return handover.APIServerStarted, nil
	case answered(kubeletPort):
		return handover.KubeletRuns, nil
	case rejection(pod) != nil:
		return handover.NodeupRuns, fmt.Errorf("%w: %w; %s", handover.ErrCannotWatch, rejection(pod), makeRoom)
	case pod.Status.Phase != corev1.PodRunning:
		return handover.NodeupRuns, fmt.Errorf("pod %s/%s, which watches the successor, is not running: %s", pod.Namespace, pod.Name, describe(pod))
	}
	return handover.NodeupRuns, nil
}

func (b Boot) create(ctx context.Context, node string, addr netip.Addr) error {
	image, err := b.PauseImage(ctx, node)
	if err != nil {
		return err
	}
	pod := probepod.New(bootPod, node, lifetime)
	for _, port := range []int{kubeletPort, kops.APIPort} {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{
			Name: containerFor(port), Image: image, ImagePullPolicy: corev1.PullIfNotPresent,
			StartupProbe: &corev1.Probe{
				TCPSocket:     &corev1.TCPSocketAction{Host: addr.String(), Port: intstr.FromInt32(int32(port))},
				PeriodSeconds: 1, FailureThreshold: int32(lifetime.Seconds()),
			},
		})
	}
	if _, err := b.Kube.CoreV1().Pods(metav1.NamespaceSystem).Create(ctx, pod, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("create pod %s, which watches the successor: %w", bootPod, err)
	}
	return nil
}

// Stop deletes the pod.
func (b Boot) Stop(ctx context.Context) error { return deletePod(ctx, b.Kube, bootPod) }

func containerFor(port int) string { return "port-" + strconv.Itoa(port) }

func deletePod(ctx context.Context, kube typed.Client, name string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return probepod.Delete(ctx, kube, name)
}

// rejectedError reports that a kubelet has refused to run a pod, as that of a full node does.
type rejectedError struct{ pod *corev1.Pod }

const makeRoom = "make room for one more pod on that node, for example by moving a Deployment's pod to a worker"

func (e *rejectedError) Error() string {
	return fmt.Sprintf("node %s has rejected the pod %s: %s", e.pod.Spec.NodeName, e.pod.Name, humanize.Line(e.pod.Status.Reason+" "+e.pod.Status.Message))
}

// rejection returns a [*rejectedError] for a pod that has failed as a whole. One whose containers have failed has no reason of its own.
func rejection(pod *corev1.Pod) error {
	if pod.Status.Phase == corev1.PodFailed && pod.Status.Reason != "" {
		return &rejectedError{pod}
	}
	return nil
}

// describe returns what a pod that is not running waits for.
func describe(pod *corev1.Pod) string {
	for _, c := range pod.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil {
			return humanize.Line(w.Reason + " " + w.Message)
		}
	}
	return humanize.Line(fmt.Sprint(pod.Status.Phase, " ", pod.Status.Reason, " ", pod.Status.Message))
}
