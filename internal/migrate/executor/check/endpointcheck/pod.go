package endpointcheck

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
)

const (
	// probePrefix begins the names of probe pods.
	probePrefix = "muster-prove-"
	// probeTimeout bounds the probes from one node.
	probeTimeout = 3 * time.Minute
	// notFoundEvent ends the kubelet's event for an HTTP probe that was answered with 404 (kubernetes:pkg/probe/http/http.go).
	notFoundEvent = "HTTP probe failed with statuscode: 404"
)

// addressProbe is a pod that probes the ports of one address from a node. Each address has a pod of its own, because some
// results are read from events, and the kubelet limits those per pod.
type addressProbe struct {
	addr netip.Addr
	pod  *corev1.Pod

	passed     bool
	unanswered string // the ports that did not answer when the pod last ran
}

// rejectedError is why a kubelet has refused or evicted a probe pod, as it does when its node is full.
type rejectedError string

func (e rejectedError) Error() string { return string(e) }

// probeFrom waits until a node has reached the ports of all addresses. It returns a [rejectedError] at once.
func (c Checker) probeFrom(ctx context.Context, node, image string, addrs []netip.Addr, ports []int) error {
	probes := make([]*addressProbe, len(addrs))
	for i, addr := range addrs {
		probes[i] = &addressProbe{addr: addr, pod: probePod(fmt.Sprintf("%s%s-%d", probePrefix, node, i), node, image, addr, ports)}
	}
	if err := c.RemoveProbes(ctx); err != nil { // those of a killed process may probe other addresses
		return err
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
		defer cancel()
		_ = c.RemoveProbes(cleanup) // if this fails, activeDeadlineSeconds ends them
	}()
	waiting, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var rejection error
	err := c.env.PollPods(waiting, "run the probe pods", func(ctx context.Context) (string, error) {
		var pending []string
		for _, p := range probes {
			if p.passed {
				continue
			}
			why, err := c.pollProbe(ctx, p)
			if _, rejected := errors.AsType[rejectedError](err); rejected {
				rejection = err
				return "", nil
			}
			if err != nil {
				return "", err
			}
			if p.passed = why == ""; !p.passed {
				pending = append(pending, why)
			}
		}
		return strings.Join(pending, "; "), nil
	})
	return errors.Join(err, rejection)
}

// pollProbe creates a probe's pod if there is none, and returns why the probe has not passed yet; empty if it has.
func (c Checker) pollProbe(ctx context.Context, p *addressProbe) (pending string, err error) {
	pod, err := probepod.Ensure(ctx, c.env.Kube, p.pod)
	if err != nil {
		return "", err
	}
	if pod.Status.Phase == corev1.PodFailed && pod.Status.Reason != "" && pod.DeletionTimestamp == nil {
		return "", rejectedError(describe(pod.Status.Reason, pod.Status.Message))
	}
	if why := whyNotRunning(pod); why != "" {
		if p.unanswered != "" {
			return p.unanswered, nil // its predecessor ran
		}
		return fmt.Sprintf("pod %s/%s is not running: %s", pod.Namespace, pod.Name, why), nil
	}
	unanswered, eventsDropped, err := c.unansweredPorts(ctx, pod)
	if err != nil || len(unanswered) == 0 {
		return "", err
	}
	p.unanswered = fmt.Sprintf("%s does not answer on port %s of %s", c.owner(), strings.Join(unanswered, " and "), p.addr)
	if eventsDropped {
		return p.unanswered, probepod.Delete(ctx, c.env.Kube, pod.Name)
	}
	return p.unanswered, nil
}

func describe(reason, message string) string {
	return humanize.Line(strings.TrimSuffix(reason+": "+message, ": "))
}

func whyNotRunning(pod *corev1.Pod) (reasonOrEmpty string) {
	switch {
	case pod.DeletionTimestamp != nil:
		return "it is terminating"
	case len(pod.Status.ContainerStatuses) < len(pod.Spec.Containers):
		return "the kubelet has not started it"
	}
	for _, c := range pod.Status.ContainerStatuses {
		if s := c.State.Waiting; s != nil {
			return describe(s.Reason, s.Message)
		}
		if s := c.State.Terminated; s != nil {
			return describe(s.Reason, s.Message)
		}
	}
	return ""
}

// unansweredPorts returns the ports that a running probe pod has not reached, and whether the kubelet may be dropping the pod's
// events. A 404 counts as an answer, and shows only in an event: kops-controller has no /healthz before kOps 1.36, and a load
// balancer does not speak HTTP over TLS by itself.
func (c Checker) unansweredPorts(ctx context.Context, pod *corev1.Pod) (ports []string, eventsDropped bool, err error) {
	unready := slices.DeleteFunc(slices.Clone(pod.Status.ContainerStatuses), func(s corev1.ContainerStatus) bool { return s.Ready })
	if len(unready) == 0 {
		return nil, false, nil
	}
	events, eventsDropped, err := probepod.Events(ctx, c.env.Kube, pod)
	if err != nil {
		return nil, false, err
	}
	for _, container := range unready {
		if !slices.ContainsFunc(events, func(event corev1.Event) bool {
			return event.InvolvedObject.FieldPath == "spec.containers{"+container.Name+"}" && strings.HasSuffix(event.Message, notFoundEvent)
		}) {
			ports = append(ports, strings.TrimPrefix(container.Name, containerPrefix))
		}
	}
	return ports, eventsDropped, nil
}

// RemoveProbes deletes all probe pods, also those of a killed process.
func (c Checker) RemoveProbes(ctx context.Context) error {
	if c.env.Kube == nil {
		return nil
	}
	return probepod.DeleteAll(ctx, c.env.Kube, probePrefix)
}

// containerPrefix and a port make the name of the container that probes the port.
const containerPrefix = "port-"

// SamplePod returns a probe pod for a node, with an address that is reserved for documentation.
func SamplePod(node, image string) *corev1.Pod {
	return probePod(probePrefix+node+"-0", node, image, netip.MustParseAddr("192.0.2.1"), []int{kops.APIPort, kops.ControllerPort})
}

// probePod returns a host-network pod for a node, in which one readiness probe per port tests that addr is reachable.
func probePod(name, node, image string, addr netip.Addr, ports []int) *corev1.Pod {
	pod := probepod.New(name, node, 10*time.Minute)
	for _, port := range ports {
		probe := corev1.Probe{PeriodSeconds: 2, TimeoutSeconds: 5}
		if port == kops.ControllerPort { // /healthz needs no authentication
			probe.HTTPGet = &corev1.HTTPGetAction{Host: addr.String(), Port: intstr.FromInt32(int32(port)), Path: "/healthz", Scheme: corev1.URISchemeHTTPS}
		} else {
			probe.TCPSocket = &corev1.TCPSocketAction{Host: addr.String(), Port: intstr.FromInt32(int32(port))}
		}
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{
			Name: containerPrefix + strconv.Itoa(port), Image: image, ImagePullPolicy: corev1.PullIfNotPresent, ReadinessProbe: &probe,
		})
	}
	return pod
}
