package podnetwork

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The messages of containers that have ended are those of CoreDNS 1.13.2.
func TestReadResult(t *testing.T) {
	const banner = "maxprocs: Leaving GOMAXPROCS=2: CPU quota undefined\n"
	in := func(state corev1.ContainerState) corev1.PodStatus {
		return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "injected"}, {Name: lookupContainer, State: state}}}
	}
	ended := func(message string) corev1.PodStatus {
		return in(corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "Error", Message: message}})
	}
	waiting := func(reason string) corev1.PodStatus {
		return in(corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}})
	}

	for name, tt := range map[string]struct {
		status corev1.PodStatus
		want   outcome
		detail string
	}{
		"IPv4":            {ended(banner + "listen tcp 100.64.0.1:8080: bind: cannot assign requested address\n"), resolved, ""},
		"IPv6":            {ended("listen tcp [fd00:5e4f:ce::1]:8080: bind: cannot assign requested address\n" + banner), resolved, ""},
		"no answer":       {ended(banner + "listen tcp: lookup kubernetes.default.svc on 127.0.0.1:53: server misbehaving\n"), unresolved, "on 127.0.0.1:53: server misbehaving"},
		"another CPU":     {ended("exec /coredns: exec format error\n"), cannotRun, "exec format error"},
		"an empty log":    {ended(""), cannotRun, "Error"},
		"no image":        {waiting("ImagePullBackOff"), cannotRun, "ImagePullBackOff"},
		"still starting":  {waiting("ContainerCreating"), noResultYet, "ContainerCreating"},
		"it does not end": {in(corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}), cannotRun, "no result"},
		"a full node":     {corev1.PodStatus{Phase: corev1.PodFailed, Reason: "OutOfpods"}, noRoom, "OutOfpods"},
	} {
		if got := readResult(&corev1.Pod{Status: tt.status}); got.outcome != tt.want || !strings.Contains(got.detail, tt.detail) {
			t.Errorf("%s: got %+v, want outcome %d with %q", name, got, tt.want, tt.detail)
		}
	}
}
