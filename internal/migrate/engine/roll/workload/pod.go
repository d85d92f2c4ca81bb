package workload

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

func compareRefs(a, b health.Ref) int {
	return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name), strings.Compare(a.Kind, b.Kind))
}

// podID identifies a pod. The successor of a StatefulSet's pod has the same name, and another UID.
type podID struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
}

func idOf(p *corev1.Pod) podID { return podID{p.Namespace, p.Name, p.UID} }

func (id podID) key() string { return id.Namespace + "/" + id.Name }

// Pod is the part of a pod that an observation keeps, since it has one for each pod of the cluster. Its times are by the cluster's clocks.
type Pod struct {
	podID
	// owner and workload are as [health.OwnersOf] returns them.
	owner, workload health.Ref
	references      []metav1.OwnerReference
	labels          map[string]string
	node            string
	// started is when the kubelet took it over, and zero before.
	created, started time.Time

	// unwatched pods are static pods, Muster's own, and dns-controller.
	unwatched bool
	// releasedFrom is the ReplicaSet out of which Muster has taken it; usually nil.
	releasedFrom *metav1.OwnerReference
	// isTrial is true for a trial pod, and passedTrial once the kubelet has prepared all its containers.
	isTrial, passedTrial bool

	critical, runsOnce           bool
	toleratesCordon, pullsAlways bool
	// described is what package podmove needs, and spread is nil without a hard topology spread constraint.
	spread    *spread
	described podmove.Pod
	// requests are what it needs of a node, and affinity says which nodes suit it.
	requests room
	affinity nodeaffinity.RequiredNodeAffinity
	// tolerations are kept only for a pod with claims.
	tolerations []corev1.Toleration
	// startup is how long its probes allow it to take until it is ready.
	startup time.Duration

	live, terminating bool
	// deleted is when it began to terminate, and graceEnds when it should have ended. Both are zero unless it is terminating.
	deleted, graceEnds time.Time
	ready              bool
	// readyChanged is when it last became ready or unready, and wasReady is true if it has ever been ready.
	readyChanged time.Time
	wasReady     bool
	// runningSince is when the last of its containers started; zero unless all of them run.
	runningSince time.Time
	// restarts counts how often a container was started again, and crashes how often it has ended, which may be once more.
	restarts, crashes int
	// lastExit is when one of its containers last crashed, after running for lastRun. lastCrash describes that.
	lastExit  time.Time
	lastRun   time.Duration
	lastCrash trouble
	// trouble is what its status says against it.
	trouble trouble
	// waiting is the kubelet's reason why a container does not run, such as ContainerCreating; empty if all do.
	waiting string
}

// Summarize returns what this package needs to know of a pod.
func Summarize(p *corev1.Pod) Pod {
	s := Pod{
		podID: idOf(p), references: p.OwnerReferences, labels: p.Labels, node: p.Spec.NodeName, created: p.CreationTimestamp.Time,
		unwatched: health.IsStatic(p) || health.IsMusters(p) || health.IsDNSController(p), releasedFrom: health.ReleasedFrom(p),
		critical: health.IsCritical(p), runsOnce: health.RunsOnce(p), spread: spreadOf(p),
		toleratesCordon: slices.ContainsFunc(p.Spec.Tolerations, toleratesCordon), described: podmove.Describe(p), startup: startupAllowance(p),
		live: health.IsLive(p), terminating: p.DeletionTimestamp != nil, trouble: troubleOf(p),
		requests: requestsOf(p), affinity: nodeaffinity.GetRequiredNodeAffinity(p),
	}
	s.owner, s.workload = health.OwnersOf(p)
	if s.terminating {
		grace := *cmp.Or(p.DeletionGracePeriodSeconds, new(int64))
		s.graceEnds = p.DeletionTimestamp.Time
		s.deleted = s.graceEnds.Add(-time.Duration(grace) * time.Second)
	}
	if s.described.HasClaims() {
		s.tolerations = p.Spec.Tolerations
	}
	s.isTrial = p.Labels[health.LabelTrial] != ""
	s.passedTrial = s.isTrial && nextpod.HasPassed(p)

	s.ready = s.live && health.IsReady(p)

	// A task stops being Ready when the first of its containers has finished. An operator's pod may be a server that is still starting.
	hasEnded := func(c corev1.ContainerStatus) bool { return c.State.Terminated != nil }
	if s.runsOnce && (!s.owner.IsCustom() || slices.ContainsFunc(p.Status.ContainerStatuses, hasEnded)) {
		s.ready = s.live && p.Status.Phase == corev1.PodRunning
	}

	// The kubelet reports a pod as unready in its first status, so a later change shows that it has been ready.
	const firstStatus = 5 * time.Second
	if p.Status.StartTime != nil {
		s.started = p.Status.StartTime.Time
	}
	s.readyChanged = health.ReadyCondition(p).LastTransitionTime.Time
	s.wasReady = s.ready || !s.started.IsZero() && s.readyChanged.Sub(s.started) > firstStatus

	s.addContainers(p)
	return s
}

func (p *Pod) addContainers(object *corev1.Pod) {
	for _, c := range object.Spec.Containers {
		p.pullsAlways = p.pullsAlways || c.ImagePullPolicy == corev1.PullAlways
	}

	for _, c := range containerStatuses(object) {
		p.restarts = max(p.restarts, int(c.RestartCount))
		if c.State.Waiting != nil && p.waiting == "" {
			p.waiting = c.State.Waiting.Reason
		}

		exit, crashes := c.LastTerminationState.Terminated, int(c.RestartCount)
		if !p.runsOnce && isAboutToRestart(c) {
			exit, crashes = cmp.Or(c.State.Terminated, exit), crashes+1
		}
		p.crashes = max(p.crashes, crashes)

		if exit != nil && exit.FinishedAt.After(p.lastExit) {
			p.lastExit, p.lastRun, p.lastCrash = exit.FinishedAt.Time, exit.FinishedAt.Sub(exit.StartedAt.Time), troubleOfExit(c.Name, exit)
		}
	}

	for _, c := range object.Status.ContainerStatuses {
		if c.State.Running == nil {
			p.runningSince = time.Time{}
			return
		}
		if c.State.Running.StartedAt.After(p.runningSince) {
			p.runningSince = c.State.Running.StartedAt.Time
		}
	}
}

// isAboutToRestart reports whether a container has ended, and its count of restarts does not show that yet. An init container that has
// succeeded is ready.
func isAboutToRestart(c corev1.ContainerStatus) bool {
	isBackingOff := c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	return isBackingOff || c.State.Terminated != nil && !c.Ready
}

func toleratesCordon(t corev1.Toleration) bool {
	return t.ToleratesTaint(klog.Background(), &corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}, false)
}

func (p *Pod) hasOwner() bool { return p.owner != health.Ref{} }

func (p *Pod) isReleased() bool { return p.releasedFrom != nil }

// hasRunFor reports whether all of a pod's containers have been running without trouble for some time, whether or not it is ready.
func (p *Pod) hasRunFor(least time.Duration, now time.Time) bool {
	return p.live && p.trouble.kind == noTrouble && !p.runningSince.IsZero() && now.Sub(p.runningSince) >= least
}

// startupAllowance returns how long the slowest container of a pod may take to start, according to its probes.
func startupAllowance(p *corev1.Pod) (longest time.Duration) {
	for _, c := range p.Spec.Containers {
		var seconds int64
		if probe := c.StartupProbe; probe != nil {
			seconds += int64(probe.InitialDelaySeconds) + int64(probe.FailureThreshold)*int64(probe.PeriodSeconds)
		}
		if probe := c.ReadinessProbe; probe != nil {
			seconds += int64(probe.InitialDelaySeconds)
		}

		const most = 2 * 60 * 60 // some charts switch their probe off with a huge threshold
		longest = max(longest, time.Duration(min(seconds, most))*time.Second)
	}

	return longest
}
