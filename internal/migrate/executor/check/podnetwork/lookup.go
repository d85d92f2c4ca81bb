package podnetwork

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
)

// A pause container cannot look up a name, and the kubelet's probes use the node's resolver. So the pod of a lookup has the image of the
// cluster's own CoreDNS, which is told to listen at a Service's name. It resolves the name as any Go program does, cannot bind to the
// Service's address, and exits with an error that has the result (coredns v1.13.2:plugin/health/health.go). It connects to nothing else.

const (
	lookupPrefix    = "muster-dns-"
	lookupContainer = "lookup"
	// longestLookup is more than a resolver needs for three nameservers and six domains.
	longestLookup = time.Minute
	// serviceName exists in every cluster. It lacks the cluster's domain, which the pod's search path has to supply.
	serviceName = "kubernetes.default.svc"
	corefile    = ".:5353 {\n  health " + serviceName + ":8080\n}\n"
	// missingClusterDNS is the reason of the kubelet's event for a pod that gets the node's resolver, because the kubelet has no valid
	// clusterDNS (kubernetes:pkg/kubelet/network/dns/dns.go).
	missingClusterDNS = "MissingClusterDNS"
)

// These match the errors of Go's net.Listen. That of a failed lookup names the nameserver.
var (
	bindError   = regexp.MustCompile(`listen tcp \S+: bind: `)
	lookupError = regexp.MustCompile(`listen tcp: (lookup .*)`)
)

// An outcome is how a lookup has ended.
type outcome int

const (
	noResultYet outcome = iota
	resolved
	unresolved
	hasNodeResolver // the kubelet has not given the pod the cluster's DNS
	cannotRun       // the pod is not admitted, or its container does not work
	noRoom          // the kubelet has rejected the pod
)

// A lookup is the result of one pod. Its detail is for the operator.
type lookup struct {
	outcome outcome
	detail  string
}

// coreDNS is what a lookup needs of the cluster's Deployment.
type coreDNS struct {
	container   corev1.Container
	pullSecrets []corev1.LocalObjectReference
	hasReadyPod bool
}

// findCoreDNS returns nil if the cluster has another DNS server.
func findCoreDNS(ctx context.Context, client typed.Client) (*coreDNS, error) {
	list, err := client.AppsV1().Deployments(namespace).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=kube-dns"})
	if err != nil {
		return nil, fmt.Errorf("find the Deployment of CoreDNS: %w", err)
	}

	for _, d := range list.Items {
		for _, c := range d.Spec.Template.Spec.Containers {
			if c.Name == "coredns" {
				return &coreDNS{c, d.Spec.Template.Spec.ImagePullSecrets, d.Status.ReadyReplicas > 0}, nil
			}
		}
	}
	return nil, nil
}

// lookupPod returns a pod in a node's pod network that resolves [serviceName] once.
func (d *coreDNS) lookupPod(node string) *corev1.Pod {
	const annotation, volume = "muster.dev/corefile", "corefile"

	pod := probepod.New(lookupPrefix+node, node, lifetime)
	pod.Annotations = map[string]string{annotation: corefile}
	pod.Spec.HostNetwork, pod.Spec.DNSPolicy, pod.Spec.ImagePullSecrets = false, corev1.DNSClusterFirst, d.pullSecrets

	// Where a network policy drops the queries, the resolver would otherwise wait 10 s for each domain of the search path.
	pod.Spec.DNSConfig = &corev1.PodDNSConfig{Options: []corev1.PodDNSConfigOption{{Name: "timeout", Value: new("2")}, {Name: "attempts", Value: new("1")}}}

	file := corev1.DownwardAPIVolumeFile{Path: "Corefile", FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.annotations['" + annotation + "']"}}
	pod.Spec.Volumes = []corev1.Volume{{Name: volume, DownwardAPI: &corev1.DownwardAPIVolumeSource{Items: []corev1.DownwardAPIVolumeFile{file}}}}

	pod.Spec.Containers = []corev1.Container{{
		Name: lookupContainer, Image: d.container.Image, ImagePullPolicy: corev1.PullIfNotPresent, SecurityContext: d.container.SecurityContext,
		Command: d.container.Command, Args: []string{"-conf", "/etc/coredns/Corefile"},
		VolumeMounts:             []corev1.VolumeMount{{Name: volume, MountPath: "/etc/coredns", ReadOnly: true}},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}}
	return pod
}

// lookUp advances a lookup on a node. It deletes a pod that has ended, so that the next call begins another.
func lookUp(ctx context.Context, client typed.Client, dns *coreDNS, node string) (lookup, error) {
	pod, err := probepod.Ensure(ctx, client, dns.lookupPod(node))
	switch {
	case err != nil && probepod.IsRefused(err):
		return lookup{cannotRun, humanize.Line(err.Error())}, nil
	case apierrors.IsAlreadyExists(err): // an API server that lags has not shown it
		return lookup{noResultYet, "the test pod has no result yet"}, nil
	case err != nil:
		return lookup{}, err
	}

	result := readResult(pod)
	if result.outcome == resolved || result.outcome == unresolved {
		events, _, err := probepod.Events(ctx, client, pod)
		if err != nil {
			return lookup{}, err
		}

		// The node's resolver may even have an answer, from a wildcard record.
		if slices.ContainsFunc(events, func(e corev1.Event) bool { return e.Reason == missingClusterDNS }) {
			result = lookup{hasNodeResolver, "the kubelet has no valid clusterDNS, and gives pods the node's resolver"}
		}
	}

	if containerState(pod).Terminated != nil || pod.Status.Phase == corev1.PodFailed {
		err = probepod.Delete(ctx, client, pod.Name)
	}
	return result, err
}

// containerState returns the state of a lookup's container. A webhook may have added others.
func containerState(pod *corev1.Pod) corev1.ContainerState {
	status, _ := lists.Find(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == lookupContainer })
	return status.State
}

// readResult returns what the status of a lookup's pod says.
func readResult(pod *corev1.Pod) lookup {
	state := containerState(pod)
	if ended := state.Terminated; ended != nil {
		if bindError.MatchString(ended.Message) {
			return lookup{outcome: resolved}
		}
		if match := lookupError.FindStringSubmatch(ended.Message); match != nil {
			return lookup{unresolved, humanize.Line(match[1])}
		}
		return lookup{cannotRun, "the test pod has failed: " + humanize.Line(cmp.Or(strings.TrimSpace(ended.Message), ended.Reason))}
	}

	isRejected := pod.Status.Phase == corev1.PodFailed
	cannotStart := state.Waiting != nil && state.Waiting.Reason != "ContainerCreating" && state.Waiting.Reason != "PodInitializing"
	doesNotEnd := state.Running != nil && time.Since(state.Running.StartedAt.Time) > longestLookup

	switch {
	case isRejected && strings.HasPrefix(pod.Status.Reason, "OutOf"):
		return lookup{noRoom, describe(pod)}
	case isRejected, cannotStart, doesNotEnd:
		return lookup{cannotRun, describe(pod)}
	}
	return lookup{noResultYet, describe(pod)}
}
