package podnetwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

const (
	namespace = metav1.NamespaceSystem
	podPrefix = "muster-traffic-"
	lifetime  = time.Hour
	// closedPort is that of the discard protocol, which no pod serves.
	closedPort = 9
	// probeFailed begins the kubelet's event for a failed probe (kubernetes:pkg/kubelet/prober/prober.go), and Go's error follows.
	probeFailed = "Readiness probe failed: "
	refused     = "connection refused"
)

// A host is a Node with a pause image that it has.
type host struct{ name, image string }

// testAll advances the test of each worker that is Ready, even while its critical pods are starting. It sets the problem of those that
// have not passed, and have no other.
func (c *checker) testAll(ctx context.Context, w step.Snapshot, s roll.Snapshot, workers []untested) error {
	nodes, err := c.env.ListNodes(ctx)
	if err != nil {
		return err
	}

	nodeOf := func(i roll.Instance) *corev1.Node {
		_, instance, _ := w.Instance(i.ID)
		return cmp.Or(nodes.ForInstance(instance), &corev1.Node{})
	}
	hostOf := func(group string, i roll.Instance) host { return host{i.Node.Name, w.PauseImage(group, nodeOf(i))} }

	var sources []host
	for _, g := range s.Groups {
		for _, i := range g.Instances {
			if g.ControlPlane && i.Node != nil && i.Node.Problem == "" {
				sources = append(sources, hostOf(g.Name, i))
			}
		}
	}

	for _, worker := range workers {
		isHealthy := worker.Node.Problem == ""
		if !isHealthy && health.NodeProblem(nodeOf(worker.Instance)) != "" {
			continue
		}

		why := "no control-plane node is healthy"
		if len(sources) > 0 {
			if why, err = c.test(ctx, sources, hostOf(worker.group, worker.Instance)); err != nil {
				why = humanize.Line(err.Error())
			}
		}

		c.passed[worker.ID] = why == ""
		if why != "" && isHealthy {
			worker.Node.Problem = "has no pod that another node has reached: " + why
			worker.Node.AwaitsTest = c.unreached[worker.Node.Name] == ""
		}
	}

	return ctx.Err()
}

// test returns why no pod on a worker has been reached yet; empty if one has. After each failure it tries the next source, since the fault
// may be that node's.
func (c *checker) test(ctx context.Context, sources []host, to host) (pending string, err error) {
	from, target := sources[(c.source+c.failures[to.name])%len(sources)], targetPod(to)
	address, pending, err := c.addressOf(ctx, target)
	if address == "" {
		return pending, err
	}
	prober, err := probepod.Ensure(ctx, c.env.Kube, proberPod(from, to, address))
	if err != nil {
		return "", err
	}
	events, dropping, err := probepod.Events(ctx, c.env.Kube, prober)
	if err != nil {
		return "", err
	}
	probesOther, failed := prober.Spec.Containers[0].ReadinessProbe.TCPSocket.Host != address || prober.Spec.NodeName != from.name, false
	for _, event := range events {
		switch failure, isProbe := strings.CutPrefix(event.Message, probeFailed); {
		case !isProbe || probesOther:
		case strings.HasSuffix(failure, refused):
			c.logf(fmt.Sprintf("%s has reached a pod on %s", from.name, to.name))
			c.source += c.failures[to.name]
			clear(c.failures)
			return "", errors.Join(probepod.Delete(ctx, c.env.Kube, prober.Name), probepod.Delete(ctx, c.env.Kube, target.Name))
		default:
			failed = len(sources) > 1
			c.unreached[to.name] = fmt.Sprintf("from %s, %s; %s", from.name, humanize.Line(failure), c.advice())
		}
	}
	if failed {
		c.failures[to.name]++
	}
	if failed || dropping || probesOther || prober.Status.Phase == corev1.PodFailed {
		err = probepod.Delete(ctx, c.env.Kube, prober.Name)
	}
	return cmp.Or(c.unreached[to.name], describe(prober)), err
}

// addressOf creates the target pod, and returns its address or why it has none. A worker that has no room for it has other pods.
func (c *checker) addressOf(ctx context.Context, target *corev1.Pod) (address, pending string, err error) {
	pod, err := probepod.Ensure(ctx, c.env.Kube, target)
	switch {
	case err != nil:
		return "", "", err
	case hasAddress(*pod):
		return pod.Status.PodIP, "", nil
	case pod.Status.Phase != corev1.PodFailed:
		return "", describe(pod), nil
	}
	others, err := c.env.Kube.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + target.Spec.NodeName})
	if err != nil {
		return "", "", err
	}
	if at := slices.IndexFunc(others.Items, hasAddress); at >= 0 {
		return others.Items[at].Status.PodIP, "", nil
	}
	c.full[target.Spec.NodeName] = true
	return "", describe(pod), probepod.Delete(ctx, c.env.Kube, pod.Name)
}

func hasAddress(p corev1.Pod) bool {
	return !p.Spec.HostNetwork && p.Status.Phase == corev1.PodRunning && p.Status.PodIP != ""
}

func (c *checker) advice() string {
	check := "check the networking provider's pod on that node"
	if c.env.Problem.Networking == "kubenet" {
		check = "check that the route table has the node's pod range, and read the log of the cloud controller manager"
	}
	return fmt.Sprintf("%s; if a network policy forbids this connection, pass --ignore-pod '%s/%s*'", check, namespace, podPrefix)
}

func describe(pod *corev1.Pod) string {
	state := cmp.Or(pod.Status.Message, pod.Status.Reason, string(pod.Status.Phase), string(corev1.PodPending))
	for _, c := range pod.Status.ContainerStatuses {
		if waiting := c.State.Waiting; waiting != nil {
			state = cmp.Or(waiting.Message, waiting.Reason)
		}
	}
	return fmt.Sprintf("the test pod %s/%s has no result yet (%s)", pod.Namespace, pod.Name, humanize.Line(state))
}

func pause(on host) corev1.Container {
	return corev1.Container{Name: "pause", Image: on.image, ImagePullPolicy: corev1.PullIfNotPresent}
}

// SamplePods returns the pods of the test for a node, unless the operator has turned the test off.
func SamplePods(r *replace.Replacer, node, image string) []*corev1.Pod {
	if r.IgnoresPod(namespace, podPrefix) {
		return nil
	}
	on := host{node, image}
	return []*corev1.Pod{targetPod(on), proberPod(on, on, "192.0.2.1")}
}

func targetPod(on host) *corev1.Pod {
	pod := probepod.New(podPrefix+on.name, on.name, lifetime)
	pod.Spec.HostNetwork, pod.Spec.Containers = false, []corev1.Container{pause(on)}
	return pod
}

// proberPod returns the pod whose kubelet connects to the address of a pod on another node.
func proberPod(from, to host, address string) *corev1.Pod {
	pod, container := probepod.New(podPrefix+"to-"+to.name, from.name, lifetime), pause(from)
	container.ReadinessProbe = &corev1.Probe{
		TCPSocket:     &corev1.TCPSocketAction{Host: address, Port: intstr.FromInt32(closedPort)},
		PeriodSeconds: 2, TimeoutSeconds: 3,
	}
	pod.Spec.Containers = []corev1.Container{container}
	return pod
}
