package workload

import (
	"cmp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Ref names an object that owns pods, or a pod that has no owner.
type Ref struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
}

// String returns the kind and the name, such as "Deployment shop/web".
func (r Ref) String() string { return r.Kind + " " + r.Namespace + "/" + r.Name }

func (r Ref) isDaemonSet() bool { return r.APIVersion == "apps/v1" && r.Kind == "DaemonSet" }

// podID identifies a pod. The successor of a StatefulSet's pod has the same name, and another UID.
type podID struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
}

func idOf(p *corev1.Pod) podID { return podID{p.Namespace, p.Name, p.UID} }

// Pod is what this package needs to know of a pod. It is small, since an observation keeps one for each pod of the cluster.
type Pod struct {
	podID
	// owner is the pod's controller; zero if it has none. workload is the name by which people know that: a Deployment rather than its
	// ReplicaSet, and the pod itself if it has no controller.
	owner, workload Ref
	// pattern is the value of --ignore-pod that matches the pod and its successors.
	pattern string
	node    string

	// unwatched pods are static pods, Muster's own, and dns-controller, which cannot work without gossip.
	unwatched bool
	// critical pods are covered by the cluster's validation.
	critical bool
	// runsOnce is true for a pod that ends by itself, such as a Job's.
	runsOnce bool
	// toleratesCordon is true if the scheduler may put it on a cordoned node.
	toleratesCordon bool

	terminating, finished bool
	ready                 bool
	// readyAt is when the pod became ready, by its node's clock.
	readyAt  time.Time
	restarts int
	// lastExit is when one of its containers last ended and was restarted, by its node's clock; zero if none has.
	lastExit time.Time
	// probed is true if a probe decides when it is ready. Otherwise it is Ready as soon as its containers have been started.
	probed bool
	// startup is how long its probes allow it to take until it is ready.
	startup time.Duration
	// trouble is what its status says against it.
	trouble trouble
	// waiting is the kubelet's reason why a container does not run, such as ContainerCreating; empty if all do.
	waiting string
}

// Summarize returns what this package needs to know of a pod.
func Summarize(p *corev1.Pod) Pod {
	_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
	inSystem := p.Namespace == metav1.NamespaceSystem
	s := Pod{
		podID:       idOf(p),
		node:        p.Spec.NodeName,
		unwatched:   static || inSystem && (strings.HasPrefix(p.Name, "muster-") || p.Labels["k8s-app"] == "dns-controller"),
		critical:    p.Spec.PriorityClassName == "system-node-critical" || p.Spec.PriorityClassName == "system-cluster-critical",
		runsOnce:    p.Spec.RestartPolicy == corev1.RestartPolicyNever || p.Spec.RestartPolicy == corev1.RestartPolicyOnFailure,
		terminating: p.DeletionTimestamp != nil,
		finished:    p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed,
		startup:     startupAllowance(p),
	}
	s.owner, s.workload = ownersOf(p)
	s.pattern = patternOf(p, s.owner)
	s.toleratesCordon = slices.ContainsFunc(p.Spec.Tolerations, toleratesCordon)

	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			s.ready, s.readyAt = c.Status == corev1.ConditionTrue, c.LastTransitionTime.Time
		}
	}
	if s.runsOnce { // it stops being Ready when the first of its containers has finished
		s.ready = p.Status.Phase == corev1.PodRunning
	}
	s.ready = s.ready && s.isLive()

	for _, c := range containerStatuses(p) {
		s.restarts = max(s.restarts, int(c.RestartCount))
		if c.State.Waiting != nil && s.waiting == "" {
			s.waiting = c.State.Waiting.Reason
		}
		if exit := c.LastTerminationState.Terminated; exit != nil && exit.FinishedAt.After(s.lastExit) {
			s.lastExit = exit.FinishedAt.Time
		}
	}
	for _, c := range p.Spec.Containers {
		s.probed = s.probed || c.ReadinessProbe != nil || c.StartupProbe != nil
	}
	s.trouble = troubleOf(p)

	return s
}

func toleratesCordon(t corev1.Toleration) bool {
	hasKey := t.Key == "" || t.Key == corev1.TaintNodeUnschedulable
	hasEffect := t.Effect == "" || t.Effect == corev1.TaintEffectNoSchedule
	return hasKey && hasEffect && t.Value == ""
}

// isLive reports whether the pod's owner counts it as one of its pods.
func (p Pod) isLive() bool { return !p.terminating && !p.finished }

func (p Pod) hasOwner() bool { return p.owner != Ref{} }

// ownersOf returns a pod's controller and its workload. It needs no request: a Deployment, and a Rollout of Argo, name each ReplicaSet
// after themselves and the hash in the pod's label.
func ownersOf(p *corev1.Pod) (owner, workload Ref) {
	controller := metav1.GetControllerOfNoCopy(p)
	if controller == nil {
		return Ref{}, Ref{"v1", "Pod", p.Namespace, p.Name}
	}

	owner = Ref{controller.APIVersion, controller.Kind, p.Namespace, controller.Name}
	if owner.Kind != "ReplicaSet" {
		return owner, owner
	}
	if name, ok := strings.CutSuffix(owner.Name, "-"+p.Labels[appsv1.DefaultDeploymentUniqueLabelKey]); ok {
		return owner, Ref{"apps/v1", "Deployment", p.Namespace, name}
	}
	if name, ok := strings.CutSuffix(owner.Name, "-"+p.Labels["rollouts-pod-template-hash"]); ok {
		return owner, Ref{"argoproj.io/v1alpha1", "Rollout", p.Namespace, name}
	}
	return owner, owner
}

// The API server shortens a generateName to this length, and appends five random characters (k8s.io/apiserver, pkg/storage/names).
const (
	maxGeneratedPrefix = 58
	generatedSuffix    = "?????"
)

// patternOf returns a pattern for a pod and its successors, which matches as few other pods as it can: "web-*" would also match the
// pods of web-api.
func patternOf(p *corev1.Pod, owner Ref) string {
	prefix := p.GenerateName[:min(len(p.GenerateName), maxGeneratedPrefix)]
	ordinal, isNumbered := strings.CutPrefix(p.Name, owner.Name+"-")
	isNumbered = isNumbered && strings.Trim(ordinal, "0123456789") == ""

	name := p.Name
	switch {
	case isNumbered && (owner.Kind == "StatefulSet" || prefix == ""):
		name = owner.Name + "-[0-9]*"
	case prefix != "" && len(p.Name) == len(prefix)+len(generatedSuffix):
		name = prefix + generatedSuffix
	}
	return p.Namespace + "/" + name
}

// startupAllowance returns how long the slowest container of a pod may take to start, according to its probes.
func startupAllowance(p *corev1.Pod) (longest time.Duration) {
	for _, c := range p.Spec.Containers {
		var seconds int64
		if probe := c.StartupProbe; probe != nil {
			seconds += int64(probe.InitialDelaySeconds) + int64(probe.FailureThreshold)*int64(probe.PeriodSeconds)
		}
		seconds += int64(cmp.Or(c.ReadinessProbe, &corev1.Probe{}).InitialDelaySeconds)

		const most = 2 * 60 * 60 // some charts switch their probe off with a huge threshold
		longest = max(longest, time.Duration(min(seconds, most))*time.Second)
	}
	return longest
}

// works reports whether a pod is ready, and has not been restarted a moment ago. It is for a single look at the cluster.
func (p Pod) works() bool {
	isLooping := p.restarts >= crashingRestarts && time.Since(p.lastExit) < afterRestart
	return p.ready && !isLooping
}
