package kopstest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// heartbeatInterval is how often a node's status is renewed.
const heartbeatInterval = 5 * time.Second

// kubelets plays the kubelet of each node, and the collector of pods whose node
// has gone: nodes say that they live, pods that are bound run, those that are to
// end do, and probes are answered. booted has the addresses of instances that have booted and are no nodes yet.
func (b *Booter) kubelets(ctx context.Context, o *cloud.Observation, there map[string]place, booted map[string]bool) error {
	var errs []error
	for _, at := range there {
		errs = append(errs, b.heartbeat(ctx, at.node))
	}
	pods, err := b.Kube.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	for _, p := range pods.Items {
		at, has := there[p.Spec.NodeName]
		switch {
		case p.Spec.NodeName == "":
		case !has || p.DeletionTimestamp != nil:
			errs = append(errs, b.remove(ctx, p))
		case strings.HasPrefix(p.Name, "muster-prove-"):
			errs = append(errs, b.runProbePod(ctx, o, at, p))
		case strings.HasPrefix(p.Name, "muster-traffic-"):
			errs = append(errs, b.runTrafficPod(ctx, there, at, p))
		case strings.HasPrefix(p.Name, "muster-dns-"):
			errs = append(errs, b.runCoreDNS(ctx, at, p))
		case p.Name == "muster-boot-probe":
			errs = append(errs, b.report(ctx, p, at.admit(at.startupProbes(p, booted))))
		case p.Name == "muster-pull-probe":
			errs = append(errs, b.report(ctx, p, at.admit(b.pulls(p))))
		case p.Status.Phase != corev1.PodRunning:
			errs = append(errs, b.report(ctx, p, at.runs()))
		}
	}
	return errors.Join(errs...)
}

// PlayKubelets lets the kubelets of the registered Nodes work once, for a test that registers Nodes itself instead of calling
// [Booter.Run]. It needs only the field Kube.
func (b *Booter) PlayKubelets(ctx context.Context) error {
	nodes, err := b.Kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}

	there := map[string]place{}
	for i := range nodes.Items {
		there[nodes.Items[i].Name] = place{node: &nodes.Items[i]}
	}

	return b.kubelets(ctx, &cloud.Observation{}, there, nil)
}

// heartbeat renews a node's status when it is due.
func (b *Booter) heartbeat(ctx context.Context, n *corev1.Node) error {
	at := slices.IndexFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady })
	if at < 0 || b.NoHeartbeats || time.Since(n.Status.Conditions[at].LastHeartbeatTime.Time) < heartbeatInterval {
		return nil
	}
	n.Status.Conditions[at].LastHeartbeatTime = metav1.Now()
	data, err := json.Marshal(map[string]any{"status": map[string]any{"conditions": n.Status.Conditions}})
	if err != nil {
		return err
	}
	_, err = b.Kube.CoreV1().Nodes().Patch(ctx, n.Name, types.MergePatchType, data, metav1.PatchOptions{}, "status")
	return err
}

// remove ends a pod as a kubelet does whose containers have ended.
func (b *Booter) remove(ctx context.Context, p corev1.Pod) error {
	now := int64(0)
	err := b.Kube.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{GracePeriodSeconds: &now, Preconditions: metav1.NewUIDPreconditions(string(p.UID))})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// report says how a pod is.
func (b *Booter) report(ctx context.Context, p corev1.Pod, status corev1.PodStatus) error {
	data, err := json.Marshal(map[string]any{"status": status})
	if err != nil {
		return err
	}
	_, err = b.Kube.CoreV1().Pods(p.Namespace).Patch(ctx, p.Name, types.MergePatchType, data, metav1.PatchOptions{}, "status")
	if apierrors.IsNotFound(err) {
		return nil // it went meanwhile
	}
	return err
}

// runs is how a pod is that runs on the node.
func (at place) runs() corev1.PodStatus {
	s := kubetest.Running()
	if at.Addr.IsValid() {
		s.HostIP, s.HostIPs = at.Addr.String(), []corev1.HostIP{{IP: at.Addr.String()}}
	}
	return s
}

// startupProbes returns the status of a pod whose containers wait for a port of an instance that boots.
func (at place) startupProbes(p corev1.Pod, booted map[string]bool) corev1.PodStatus {
	s := at.runs()
	for _, c := range p.Spec.Containers {
		s.ContainerStatuses = append(s.ContainerStatuses, corev1.ContainerStatus{Name: c.Name, Ready: booted[c.StartupProbe.TCPSocket.Host]})
	}
	return s
}

// pulls returns the status of a pod whose containers have no command, as kubelet 1.34 and containerd 2.2 report it.
func (b *Booter) pulls(p corev1.Pod) corev1.PodStatus {
	s := corev1.PodStatus{Phase: corev1.PodPending}
	for _, c := range p.Spec.Containers {
		status := corev1.ContainerStatus{Name: c.Name, ImageID: c.Image, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "StartError", ExitCode: 128}}}
		if registry := b.registry.Load(); registry != nil && !strings.HasPrefix(c.Image, *registry+"/") {
			message := fmt.Sprintf("rpc error: code = NotFound desc = failed to pull and unpack image %[1]q: failed to resolve image: %[1]s: not found", c.Image)
			status = corev1.ContainerStatus{Name: c.Name, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: message}}}
		}
		s.ContainerStatuses = append(s.ContainerStatuses, status)
	}
	return s
}

// runProbePod starts a pod that has readiness probes, if its image can be pulled, and runs them once.
func (b *Booter) runProbePod(ctx context.Context, o *cloud.Observation, at place, p corev1.Pod) error {
	if status := at.admit(at.runs()); status.Phase == corev1.PodFailed {
		return b.report(ctx, p, status)
	}
	if registry := b.registry.Load(); registry != nil && !strings.HasPrefix(p.Spec.Containers[0].Image, *registry+"/") {
		status := corev1.PodStatus{Phase: corev1.PodPending}
		for _, c := range p.Spec.Containers { // kubernetes:pkg/kubelet/images/image_manager.go
			waiting := &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: fmt.Sprintf("Back-off pulling image %q", c.Image)}
			status.ContainerStatuses = append(status.ContainerStatuses, corev1.ContainerStatus{Name: c.Name, State: corev1.ContainerState{Waiting: waiting}})
		}
		return b.report(ctx, p, status)
	}
	var events []corev1.Event
	if p.Status.Phase != corev1.PodRunning {
		for _, c := range p.Spec.Containers {
			for _, reason := range []string{"Pulled", "Created", "Started"} {
				events = append(events, containerEvent(p, c.Name, corev1.EventTypeNormal, reason, reason+" container"))
			}
		}
	}
	status, failures := at.probes(o, p)
	return errors.Join(b.recordEvents(ctx, p, append(events, failures...)), b.report(ctx, p, status))
}

// probes answers what the containers of a pod ask at a load balancer's ports, with the events
// that a kubelet has of probes that failed.
func (at place) probes(o *cloud.Observation, p corev1.Pod) (s corev1.PodStatus, events []corev1.Event) {
	s = at.runs()
	for _, c := range p.Spec.Containers {
		message := "connection refused"
		switch probe := c.ReadinessProbe; {
		case probe.TCPSocket != nil:
			if ask(o, probe.TCPSocket.Host, probe.TCPSocket.Port.IntValue()) != 0 {
				message = ""
			}
		case probe.HTTPGet != nil:
			switch code := ask(o, probe.HTTPGet.Host, probe.HTTPGet.Port.IntValue()); code {
			case 0:
			case http.StatusOK:
				message = ""
			default: // kubernetes:pkg/probe/http/http.go
				message = fmt.Sprintf("HTTP probe failed with statuscode: %d", code)
			}
		}
		s.ContainerStatuses = append(s.ContainerStatuses, corev1.ContainerStatus{Name: c.Name, Ready: message == ""})
		if message != "" {
			events = append(events, containerEvent(p, c.Name, corev1.EventTypeWarning, "Unhealthy", "Readiness probe failed: "+message))
		}
	}
	return s, events
}

// containerEvent is a kubelet's event about a container (kubernetes:pkg/kubelet/prober/prober.go).
func containerEvent(p corev1.Pod, container, kind, reason, message string) corev1.Event {
	return corev1.Event{
		Namespace: p.Namespace, GenerateName: p.Name + ".",
		InvolvedObject: corev1.ObjectReference{
			Kind: "Pod", APIVersion: "v1", Namespace: p.Namespace, Name: p.Name, UID: p.UID, FieldPath: "spec.containers{" + container + "}",
		},
		Type: kind, Reason: reason, Message: message,
	}
}

// eventBurst is how many events of a pod a kubelet reports. Up to Kubernetes 1.31 all types count together
// (client-go v0.31:tools/record/events_cache.go). The one more that it allows every five minutes is left out.
const eventBurst = 25

// recordEvents stores the events of a pod that the kubelet does not drop.
func (b *Booter) recordEvents(ctx context.Context, p corev1.Pod, events []corev1.Event) error {
	stored, err := b.Kube.CoreV1().Events(p.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(p.UID)})
	if err != nil {
		return err
	}
	for _, e := range events[:min(len(events), max(0, eventBurst-len(stored.Items)))] {
		if _, err := b.Kube.CoreV1().Events(e.Namespace).Create(ctx, &e, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// ask returns the status with which what is behind a load balancer's port answers /healthz,
// 0 if nothing does. While no target is healthy all get traffic, and a kops-controller of
// before 1.36 has no such path.
func ask(o *cloud.Observation, host string, port int) int {
	addr, _ := netip.ParseAddr(host) // nobody holds zero
	if _, owned := o.FloatingIPOwner(addr); owned {
		return http.StatusOK
	}
	for _, lb := range o.LoadBalancers {
		l, ok := lb.Listener(port)
		switch {
		case !ok || !slices.ContainsFunc(lb.Addresses, func(a netip.Addr) bool { return a.String() == host }):
		case l.Healthy() > 0:
			return http.StatusOK
		case port == kops.ControllerPort && slices.ContainsFunc(l.Targets, func(t cloud.Target) bool { return t.Health == cloud.TargetUnhealthy }):
			return http.StatusNotFound
		}
	}
	return 0
}
