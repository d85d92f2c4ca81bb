package kopstest

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// coreDNS is the add-on's Deployment (v1.36.2:upup/models/cloudup/resources/addons/coredns.addons.k8s.io), reduced to what names its image.
// Its pods are not played.
const coreDNS = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"coredns","labels":{"k8s-app":"kube-dns"}},
	"spec":{"replicas":2,"selector":{"matchLabels":{"k8s-app":"kube-dns"}},"template":{"metadata":{"labels":{"k8s-app":"kube-dns"}},
		"spec":{"containers":[{"name":"coredns","image":"registry.k8s.io/coredns/coredns:v1.13.2"}]}}},
	"status":{"replicas":2,"updatedReplicas":2,"readyReplicas":2,"availableReplicas":2}}`

// DeployCoreDNS gives a cluster without [Booter.RealAddons] the Deployment of CoreDNS, unless it has it.
func (b *Booter) DeployCoreDNS(ctx context.Context) error {
	post := b.Kube.CoreV1().RESTClient().Post().SetHeader("Content-Type", "application/json")
	if _, err := send(ctx, post, "/apis/apps/v1/namespaces/kube-system/deployments", coreDNS); err != nil && !apierrors.IsAlreadyExists(err) && !apierrors.IsConflict(err) {
		return err
	}
	return nil
}

// A Resolver is what the pods of a node get when they look up a Service.
type Resolver struct {
	// Address is the answer. Without one, Failure is the end of Go's error.
	Address, Failure string
	// Nameserver is the one in the pod's resolv.conf.
	Nameserver string
	// IsNodes means that the kubelet has no valid clusterDNS.
	IsNodes bool
}

// Some resolvers.
var (
	ClusterDNS   = Resolver{Nameserver: "100.64.0.10", Address: "100.64.0.1"}
	NodeResolver = Resolver{Nameserver: "172.20.0.2", Failure: "no such host", IsNodes: true}
	DroppedDNS   = Resolver{Nameserver: "100.64.0.10", Failure: "read udp 100.96.1.7:41302->100.64.0.10:53: i/o timeout"}
)

// SetResolvers decides which resolver the pods of each node have. Default [ClusterDNS].
func (b *Booter) SetResolvers(of func(node string) Resolver) { b.resolvers.Store(&of) }

var healthDirective = regexp.MustCompile(`health (\S+):(\d+)`)

// runCoreDNS plays a pod of CoreDNS whose Corefile, in an annotation, has its health endpoint listen at a name. The messages are those of
// CoreDNS 1.13.2, and the event is that of kubernetes:pkg/kubelet/network/dns/dns.go.
func (b *Booter) runCoreDNS(ctx context.Context, at place, p corev1.Pod) error {
	if p.Status.Phase == corev1.PodFailed {
		return nil
	}
	if status := at.admit(at.runs()); status.Phase == corev1.PodFailed {
		return b.report(ctx, p, status)
	}

	resolver := ClusterDNS
	if of := b.resolvers.Load(); of != nil {
		resolver = (*of)(at.node.Name)
	}

	log := "maxprocs: Leaving GOMAXPROCS=2: CPU quota undefined\n"
	for _, text := range p.Annotations {
		switch listener := healthDirective.FindStringSubmatch(text); {
		case listener == nil:
		case resolver.Address != "":
			log += fmt.Sprintf("listen tcp %s:%s: bind: cannot assign requested address\n", resolver.Address, listener[2])
		default:
			log += fmt.Sprintf("listen tcp: lookup %s on %s:53: %s\n", listener[1], resolver.Nameserver, resolver.Failure)
		}
	}

	container, ended := p.Spec.Containers[0], &corev1.ContainerStateTerminated{Reason: "Error", ExitCode: 1}
	if container.TerminationMessagePolicy == corev1.TerminationMessageFallbackToLogsOnError {
		ended.Message = log
	}

	var err error
	if resolver.IsNodes {
		const message = `kubelet does not have ClusterDNS IP configured and cannot create Pod using "ClusterFirst" policy. Falling back to "Default" policy.`
		err = b.recordEvents(ctx, p, []corev1.Event{containerEvent(p, container.Name, corev1.EventTypeWarning, "MissingClusterDNS", message)})
	}

	status := corev1.ContainerStatus{Name: container.Name, Image: container.Image, State: corev1.ContainerState{Terminated: ended}}
	return errors.Join(err, b.report(ctx, p, corev1.PodStatus{Phase: corev1.PodFailed, ContainerStatuses: []corev1.ContainerStatus{status}}))
}
