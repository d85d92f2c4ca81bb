package workload

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// A trouble is the cluster's own reason why a pod is not ready. The zero value is none: the pod may simply be starting.
type trouble struct {
	kind troubleKind
	// text continues a sentence that begins with the pod, such as "cannot be scheduled: 0/3 nodes are available: ...".
	text string
	// patience is how long the trouble may last before it counts as lasting; 0 if time alone does not decide that.
	patience time.Duration

	// These say more about the cause. They are taken from the whole message, of which text may have only the ends.
	byPull, byRateLimit, byRoom, bySpread, byAntiAffinity, byWebhook, byFullQuota bool
	// hidesCause is true for the back-off of a pull, if the kubelet does not repeat why that has failed.
	hidesCause bool
}

// refusedWith returns the trouble of an error that the cluster has returned.
func refusedWith(text string, patience time.Duration) trouble {
	return trouble{kind: refused, text: text, patience: patience}
}

type troubleKind int

const (
	noTrouble troubleKind = iota
	// unschedulable: no node takes the pod.
	unschedulable
	// crashing: a container has ended several times.
	crashing
	// hung: it was ready on a new node, and runs there without being so any more.
	hung
	// refused: the API server, the kubelet, the container runtime or a registry has returned an error.
	refused
)

// How long a reason may last. A fresh node gives many of them for a while: its registry limits pulls, and its CNI and CSI plugins
// are still starting.
const (
	// briefPatience is for an answer that does not change by itself. The kubelet has then tried a pull three times, after 0, 10 and 30 s.
	briefPatience = 30 * time.Second
	// mediumPatience is for a failure that rarely ends by itself. It leaves an autoscaler time to launch a node.
	mediumPatience = 90 * time.Second
	// longPatience is for a failure that often ends by itself. It is the kubelet's longest back-off.
	longPatience = 5 * time.Minute
	// volumePatience is longer than the 6 minutes after which the controller manager detaches a volume by force.
	volumePatience = 8 * time.Minute
	// rateLimitPatience is for a pull that many new nodes compete with. The kubelet makes its sixth attempt after 310 s, and its seventh
	// after 610 s.
	rateLimitPatience = 12 * time.Minute
)

// A container counts as crashing from this many restarts on. One restart is common while a pod's dependencies move too.
const crashingRestarts = 2

// DescribeTrouble returns the cluster's reason why a pod is not ready, such as "cannot be scheduled: ..."; empty if it gives none.
func DescribeTrouble(p *corev1.Pod) string { return troubleOf(p).text }

// troubleOf returns what a pod's status says against it.
func troubleOf(p *corev1.Pod) trouble {
	if p.Status.Phase == corev1.PodFailed && p.Status.Reason != "" {
		t := refusedWith("was ended by the kubelet: "+quote(p.Status.Reason, p.Status.Message), mediumPatience)
		t.byRoom = strings.HasPrefix(p.Status.Reason, "OutOf")
		return t
	}

	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable {
			return troubleOfScheduling(c.Message)
		}
	}

	for _, c := range containerStatuses(p) {
		if t := containerTrouble(c); t.kind != noTrouble {
			return t
		}
	}
	return trouble{}
}

// troubleOfScheduling knows the scheduler's reasons from pkg/scheduler/framework/plugins.
func troubleOfScheduling(message string) trouble {
	const spread = "didn't match pod topology spread constraints"
	why, _, _ := strings.Cut(message, " preemption:") // which only repeats it
	why = strings.TrimSuffix(why, " no new claims to deallocate,")

	return trouble{
		kind: unschedulable, text: "cannot be scheduled: " + quote("", strings.TrimSuffix(why, ".")), patience: mediumPatience,
		byRoom:         strings.Contains(why, "Insufficient") || strings.Contains(why, "Too many pods"),
		byAntiAffinity: strings.Contains(why, "anti-affinity"),
		bySpread:       strings.Count(why, spread) > strings.Count(why, spread+" (missing required label)"),
	}
}

func containerStatuses(p *corev1.Pod) []corev1.ContainerStatus {
	if len(p.Status.InitContainerStatuses) == 0 {
		return p.Status.ContainerStatuses
	}
	return slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
}

// containerTrouble knows the kubelet's reasons from pkg/kubelet/images/types.go and pkg/kubelet/kuberuntime/kuberuntime_container.go.
func containerTrouble(c corev1.ContainerStatus) trouble {
	waiting := cmp.Or(c.State.Waiting, &corev1.ContainerStateWaiting{})

	switch waiting.Reason {
	case "InvalidImageName", "ErrImageNeverPull":
		return refusedWith("cannot get its image: "+quote(waiting.Reason, waiting.Message), briefPatience)
	case "ErrImagePull", "ImagePullBackOff", "ImageInspectError", "RegistryUnavailable", "SignatureValidationFailed":
		return troubleOfPull(waiting.Reason, waiting.Message)
	case "CreateContainerConfigError", "CreateContainerError", "RunContainerError", "PreCreateHookError", "PreStartHookError":
		return refusedWith("has a container "+c.Name+" that cannot start: "+quote(waiting.Reason, waiting.Message), mediumPatience)
	}

	exit := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
	hasSucceeded := c.State.Terminated != nil && c.State.Terminated.ExitCode == 0 && c.Ready // as an init container does
	if c.RestartCount < crashingRestarts || exit == nil || hasSucceeded {
		return trouble{}
	}
	return troubleOfExit(c.Name, exit)
}

const inCrashLoop = "is in a crash loop (CrashLoopBackOff): "

func troubleOfExit(container string, exit *corev1.ContainerStateTerminated) trouble {
	text := fmt.Sprintf("container %s has ended with exit code %d: %s", container, exit.ExitCode, quote(exit.Reason, exit.Message))
	return trouble{kind: crashing, text: inCrashLoop + text}
}

// troubleOfHang returns the trouble of a pod that runs, and has stopped being ready.
func troubleOfHang(p *Pod) trouble {
	t := trouble{kind: hung, text: "has stopped being ready", patience: ordinaryStart}
	if exit, hasCrashed := strings.CutPrefix(p.lastCrash.text, inCrashLoop); hasCrashed {
		t.text += ", and " + exit
	}

	return t
}

// rateLimit matches the status 429 of a registry in containerd's message, and the kubelet's own limit (pkg/kubelet/images/helpers.go).
var rateLimit = regexp.MustCompile(`(?i)429 Too Many Requests|toomanyrequests:|pull QPS exceeded`)

func troubleOfPull(reason, message string) trouble {
	said := quote(reason, shortenPullError(message))

	t := refusedWith("cannot pull its image: "+said, patienceWithPull(message))
	if rateLimit.MatchString(message) {
		t = refusedWith("cannot pull its image because of a rate limit: "+said, rateLimitPatience)
		t.byRateLimit = true
	}
	t.byPull, t.hidesCause = true, reason == "ImagePullBackOff" && !strings.Contains(message, ": ")

	return t
}

// following returns a pod's trouble, given the one before it. An old kubelet shows a rate limit only for some seconds after each attempt.
func (t trouble) following(before trouble) trouble {
	if t.hidesCause && before.byRateLimit {
		return before
	}
	return t
}

// pullWrapper matches what the kubelet, gRPC and containerd put before the cause of a failed pull. It may contain the image.
var pullWrapper = regexp.MustCompile(`^(?:(?:Back-off pulling image|failed to pull and unpack image|failed to resolve reference) "([^"]*)"|` +
	`ErrImagePull|failed to resolve image|rpc error: code = \w+ desc =):? `)

// shortenPullError returns the image and the cause from the kubelet's message, which names the image up to four times.
func shortenPullError(message string) string {
	image := ""
	for match := pullWrapper.FindStringSubmatch(message); match != nil; match = pullWrapper.FindStringSubmatch(message) {
		image = cmp.Or(match[1], image)
		message = message[len(match[0]):]
	}

	if strings.Contains(message, image) {
		return message
	}
	return image + ": " + message
}

// patienceWithPull tells a registry's refusal from its being out of reach, by containerd's message.
func patienceWithPull(message string) time.Duration {
	refusals := []string{
		"not found", "manifest unknown", "access denied", "unauthorized", "403 forbidden", "no basic auth credentials", "no match for platform",
		"no such host", "no longer supported",
	}
	for _, refusal := range refusals {
		if strings.Contains(strings.ToLower(message), refusal) {
			return briefPatience
		}
	}
	return longPatience
}

// troubleOfEvent returns what an object's latest event says against it. The status of a pod does not show a volume or a sandbox that
// fails, and there is no pod at all if the API server refuses it.
func troubleOfEvent(e corev1.Event) trouble {
	if e.Type != corev1.EventTypeWarning {
		return trouble{}
	}

	said := quote(e.Reason, e.Message)
	switch e.Reason {
	case "FailedCreate":
		return troubleOfCreation(e.Message)
	case "FailedMount":
		if strings.Contains(e.Message, "hostPath type check failed") || strings.HasSuffix(e.Message, "not found") {
			return refusedWith("cannot mount a volume: "+said, mediumPatience)
		}
		return refusedWith("cannot mount a volume: "+said, volumePatience)
	case "FailedAttachVolume":
		return refusedWith("cannot attach a volume: "+said, volumePatience)
	case "FailedCreatePodSandBox", "NetworkNotReady":
		return refusedWith("cannot get a sandbox: "+said, longPatience)
	}
	return trouble{text: "is not ready: " + said}
}

// troubleOfCreation is the trouble of a pod that the API server refuses. A webhook may be unreachable only because its own pod is moving.
func troubleOfCreation(message string) trouble {
	t := refusedWith("cannot be created: "+quote("", strings.TrimPrefix(message, "Error creating: ")), mediumPatience)
	t.byWebhook, t.byFullQuota = strings.Contains(message, "failed calling webhook"), nextpod.IsFullQuota(message)

	return t
}

// quote returns a reason and a message of the cluster as one line. A long message keeps both its ends, since that of a wrapped error has
// the cause. The cut could remove what shows a password to be one, so secrets are removed first.
func quote(reason, message string) string {
	const head, tail = 140, 140
	message = strings.Join(strings.Fields(redact.Text(message)), " ")
	if len(message) > head+tail {
		message = strings.ToValidUTF8(beforeLastSpace(message[:head])+" ... "+afterFirstSpace(message[len(message)-tail:]), "")
	}

	if reason == "" || message == "" {
		return reason + message
	}
	return reason + ": " + message
}

// beforeLastSpace and afterFirstSpace drop the part of a word at which a text was cut.
func beforeLastSpace(text string) string {
	if at := strings.LastIndex(text, " "); at > 0 {
		return text[:at]
	}

	return text
}

func afterFirstSpace(text string) string { return text[strings.Index(text, " ")+1:] }
