package workload

import (
	"strings"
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
			image + ": not found", briefPatience,
		},
		"a back-off with its cause": {
			"ImagePullBackOff", backOff + ": ErrImagePull: rpc error: code = NotFound desc = " + pull + "failed to resolve image: " + image + ": not found",
			image + ": not found", briefPatience,
		},
		"a back-off without a cause": {"ImagePullBackOff", backOff, backOff, longPatience},
		"a cause without the image": {
			"ErrImagePull", pull + resolve + "pull access denied, repository does not exist or may require authorization",
			image + ": pull access denied, repository does not exist or may require authorization", briefPatience,
		},
	}

	for name, test := range tests {
		waiting := &corev1.ContainerStateWaiting{Reason: test.reason, Message: test.message}
		got := containerTrouble(corev1.ContainerStatus{State: corev1.ContainerState{Waiting: waiting}})

		want := trouble{kind: refused, text: "cannot pull its image: " + test.reason + ": " + test.want, patience: test.patience, byPull: true}
		want.hidesCause = test.message == backOff
		if got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestARateLimitIsToldFromOtherFailuresOfAPull(t *testing.T) {
	const status = "failed to copy: httpReadSeeker: failed open: unexpected status code https://registry.example/v2/web/manifests/sha256:429: "

	for message, want := range map[string]bool{
		"pull QPS exceeded":                                          true,
		status + "429 Too Many Requests":                             true,
		"Error response from daemon: toomanyrequests: Rate exceeded": true,
		status + "503 Service Unavailable":                           false,
		"registry.example/toomanyrequests/web:429: not found":        false,
	} {
		got := troubleOfPull("ErrImagePull", message)
		if got.byRateLimit != want || (got.patience == rateLimitPatience) != want {
			t.Errorf("%s: got %+v", message, got)
		}

		backOff := troubleOfPull("ImagePullBackOff", `Back-off pulling image "registry.example/web:429"`)
		if later := backOff.following(got); later.byRateLimit != want {
			t.Errorf("%s: the back-off is %+v", message, later)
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

func TestAContainersLastWordsAreRedactedBeforeTheyAreShortened(t *testing.T) {
	const password = "hunter2hunter2"
	for padding := range 400 {
		log := strings.Repeat("x ", 200)[:padding] + " cannot reach postgres://app:" + password + "@db:5432/shop " + strings.Repeat("y ", 200)[:400-padding]

		if got := quote("Error", log); strings.Contains(got, password) {
			t.Fatalf("at position %d: %s", padding, got)
		}
	}
}

func TestTheCauseOfALongSchedulerMessageIsFoundInItsMiddle(t *testing.T) {
	filler := strings.Repeat("1 node(s) had untolerated taint {dedicated: batch}, ", 4)

	got := troubleOfScheduling("0/9 nodes are available: " + filler + "1 node(s) didn't match pod topology spread constraints, " + filler)

	if !got.bySpread || strings.Contains(got.text, "topology") {
		t.Errorf("got %+v, want a shortened text, and the constraint as its cause", got)
	}
}
