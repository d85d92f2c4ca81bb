package workload

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestTheTroubleOfAPullHasTheImageOnceAndTheCause(t *testing.T) {
	const (
		image   = "registry.example/shop/web:1.4"
		backOff = `Back-off pulling image "` + image + `"`
		pull    = `failed to pull and unpack image "` + image + `": `
		resolve = `failed to resolve reference "` + image + `": `
	)
	tests := map[string]struct {
		reason, message, want string
		patience              time.Duration
	}{
		"a missing tag": {
			"ErrImagePull", "rpc error: code = NotFound desc = " + pull + resolve + image + ": not found",
			image + ": not found", definite,
		},
		"a back-off with its cause": {
			"ImagePullBackOff", backOff + ": ErrImagePull: rpc error: code = NotFound desc = " + pull + "failed to resolve image: " + image + ": not found",
			image + ": not found", definite,
		},
		"a back-off without a cause": {"ImagePullBackOff", backOff, backOff, doubtful},
		"a cause without the image": {
			"ErrImagePull", pull + resolve + "pull access denied, repository does not exist or may require authorization",
			image + ": pull access denied, repository does not exist or may require authorization", definite,
		},
		"a busy kubelet": {"ErrImagePull", "pull QPS exceeded", "pull QPS exceeded", doubtful},
	}

	for name, test := range tests {
		waiting := &corev1.ContainerStateWaiting{Reason: test.reason, Message: test.message}
		got := containerTrouble(corev1.ContainerStatus{State: corev1.ContainerState{Waiting: waiting}})

		want := trouble{refused, "cannot pull its image: " + test.reason + ": " + test.want, test.patience}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestAContainerIsCrashingFromItsSecondRestartOn(t *testing.T) {
	failed := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}}
	succeeded := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "Completed"}}
	tests := map[string]struct {
		status corev1.ContainerStatus
		want   troubleKind
	}{
		"one restart":                          {corev1.ContainerStatus{RestartCount: 1, LastTerminationState: failed}, noTrouble},
		"two restarts":                         {corev1.ContainerStatus{RestartCount: 2, LastTerminationState: failed}, crashing},
		"an init container that has succeeded": {corev1.ContainerStatus{RestartCount: 2, LastTerminationState: failed, State: succeeded, Ready: true}, noTrouble},
	}

	for name, test := range tests {
		if got := containerTrouble(test.status); got.kind != test.want {
			t.Errorf("%s: got %+v, want the kind %d", name, got, test.want)
		}
	}
}
