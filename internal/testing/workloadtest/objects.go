package workloadtest

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

type jsonObject = map[string]any

// ownerKinds are the kinds that are served below /apis.
var ownerKinds = []Kind{Deployment, ReplicaSet, StatefulSet, DaemonSet, Job, CronJob, Custom}

func (k Kind) apiVersion() string {
	switch k {
	case Job, CronJob:
		return "batch/v1"
	case Custom:
		return "db.example.com/v1"
	}

	return "apps/v1"
}

func (k Kind) resource() string { return strings.ToLower(string(k)) + "s" }

// references returns the owner references of what an object controls.
func (o *object) references() []metav1.OwnerReference {
	return []metav1.OwnerReference{{
		APIVersion: o.kind.apiVersion(), Kind: string(o.kind), Name: o.name, UID: o.uid, Controller: new(true), BlockOwnerDeletion: new(true),
	}}
}

func (w *workload) selector() *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: map[string]string{"app": w.Name}}
}

func (w *workload) podSpec(pod string, revision int) corev1.PodSpec {
	container := corev1.Container{
		Name: containerName, Image: fmt.Sprintf("registry.example.com/%s:v%d", w.Name, revision), ImagePullPolicy: corev1.PullIfNotPresent,
		Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: *resource.NewMilliQuantity(w.MilliCPU, resource.DecimalSI)}},
	}
	if !w.NoProbe {
		handler := corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/ready", Port: intstr.FromInt32(8080)}}
		container.ReadinessProbe = &corev1.Probe{ProbeHandler: handler, PeriodSeconds: int32(probePeriod.Seconds()), FailureThreshold: 3}
	}

	spec := corev1.PodSpec{
		Containers: []corev1.Container{container}, NodeSelector: w.NodeSelector, RestartPolicy: corev1.RestartPolicyAlways,
		TerminationGracePeriodSeconds: new(max(corev1.DefaultTerminationGracePeriodSeconds, int64(w.Shutdown.Seconds()))),
	}
	if w.Kind == Job || w.Kind == CronJob {
		spec.RestartPolicy = corev1.RestartPolicyOnFailure
	}
	if w.Kind == DaemonSet || w.ToleratesAll {
		spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}
	if w.OnePerNode {
		terms := []corev1.PodAffinityTerm{{LabelSelector: w.selector(), TopologyKey: corev1.LabelHostname}}
		spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: terms}}
	}
	if w.VolumeZone != "" {
		claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + pod}
		spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: claim}}}
	}

	return spec
}

// objects returns a workload's objects of a kind.
func (w *workload) objects(kind Kind) []*object {
	switch {
	case w.Kind == kind:
		return []*object{w.top}
	case len(w.children) > 0 && w.children[0].kind == kind:
		return w.children
	}

	return nil
}

// podsOf returns the active pods that an object owns, directly or not.
func (w *workload) podsOf(o *object) []*pod {
	if o == w.top {
		return w.activePods(nil)
	}

	return w.activePods(o)
}

func (w *workload) metadata(o *object) metav1.ObjectMeta {
	meta := metav1.ObjectMeta{
		Namespace: w.Namespace, Name: o.name, UID: o.uid, Generation: o.generation, CreationTimestamp: metav1.NewTime(o.created),
		Labels: map[string]string{"app": w.Name},
	}
	if o.parent != nil {
		meta.OwnerReferences = o.parent.references()
	}
	if o.hash != "" {
		meta.Labels["pod-template-hash"] = o.hash
		meta.Annotations = map[string]string{"deployment.kubernetes.io/revision": strconv.Itoa(o.revision)}
	}

	return meta
}

// render returns an object as the API shows it.
func (w *workload) render(o *object) jsonObject {
	pods := w.podsOf(o)
	ready := countReady(pods)

	revision := w.revision
	if o.kind == ReplicaSet {
		revision = o.revision
	}
	updated := 0
	for _, p := range pods {
		if p.revision == revision {
			updated++
		}
	}

	template := corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: w.selector().MatchLabels}, Spec: w.podSpec(w.Name, revision)}
	spec := jsonObject{"replicas": o.replicas, "selector": w.selector(), "template": template}
	status := jsonObject{"observedGeneration": o.generation, "replicas": len(pods), "readyReplicas": ready, "availableReplicas": ready}

	switch o.kind {
	case Deployment:
		surge, unavailable := w.rolloutLimits()
		spec["strategy"] = jsonObject{"type": "RollingUpdate", "rollingUpdate": jsonObject{"maxSurge": surge, "maxUnavailable": unavailable}}
		status["updatedReplicas"], status["conditions"] = updated, replicaFailure(w.children...)
	case ReplicaSet:
		status["conditions"] = replicaFailure(o)
	case StatefulSet:
		spec["podManagementPolicy"] = "OrderedReady"
		status["updatedReplicas"], status["updateRevision"] = updated, w.Name+"-"+w.hash
	case DaemonSet:
		delete(spec, "replicas")
		status = jsonObject{"observedGeneration": o.generation, "desiredNumberScheduled": w.Replicas, "currentNumberScheduled": len(pods), "numberReady": ready}
	case Job:
		spec = jsonObject{"parallelism": o.replicas, "completions": o.replicas, "template": template}
		status = jsonObject{"active": len(pods), "ready": ready, "succeeded": o.succeeded}
		if o.succeeded >= o.replicas {
			status["conditions"] = []jsonObject{{"type": "Complete", "status": "True"}}
		}
	case CronJob:
		spec, status = jsonObject{"schedule": "@every " + w.Every.String()}, jsonObject{}
	case Custom:
		spec, status = jsonObject{"replicas": o.replicas}, jsonObject{"phase": "Running"}
		if w.HidesReplicas {
			spec = jsonObject{"instances": o.replicas}
		}
	}

	return jsonObject{"apiVersion": o.kind.apiVersion(), "kind": o.kind, "metadata": w.metadata(o), "spec": spec, "status": status}
}

// replicaFailure returns the condition of a ReplicaSet that cannot create a pod (pkg/controller/replicaset/replica_set_utils.go),
// which its Deployment repeats (pkg/controller/deployment/progress.go).
func replicaFailure(sets ...*object) []jsonObject {
	for _, set := range sets {
		if set.failure != "" {
			since := metav1.NewTime(set.failedAt)
			return []jsonObject{{"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": set.failure, "lastTransitionTime": since}}
		}
	}

	return nil
}

func (w *workload) hasScale(kind Kind) bool {
	return kind == Deployment || kind == ReplicaSet || kind == StatefulSet || kind == Custom && w.HasScale
}

func (w *workload) renderScale(o *object) jsonObject {
	return jsonObject{
		"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metav1.ObjectMeta{Namespace: w.Namespace, Name: o.name, UID: o.uid},
		"spec": jsonObject{"replicas": o.replicas}, "status": jsonObject{"replicas": len(w.podsOf(o)), "selector": "app=" + w.Name},
	}
}

// budget returns a workload's PodDisruptionBudget with its current status (pkg/controller/disruption/disruption.go).
func (w *workload) budget() policyv1.PodDisruptionBudget {
	b := policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: w.Name}}
	b.Spec.Selector = w.selector()

	expected, desired := len(w.pods), w.Budget.MinAvailable
	if desired > 0 {
		b.Spec.MinAvailable = new(intstr.FromInt(desired))
	} else {
		b.Spec.MaxUnavailable = new(intstr.FromInt(w.Budget.MaxUnavailable))
		expected, desired = w.Replicas, max(0, w.Replicas-w.Budget.MaxUnavailable)
	}

	healthy := countReady(w.activePods(nil))
	b.Status = policyv1.PodDisruptionBudgetStatus{
		ExpectedPods: int32(expected), DesiredHealthy: int32(desired), CurrentHealthy: int32(healthy), DisruptionsAllowed: int32(max(0, healthy-desired)),
	}

	return b
}

type eventKey struct {
	about           corev1.ObjectReference
	reason, message string
}

// eventTTL is the default of the API server's --event-ttl.
const eventTTL = time.Hour

// warn records a Warning event. A repetition raises the count of the first (client-go:tools/record/events_cache.go).
func (c *Cluster) warn(about corev1.ObjectReference, reason, message string) {
	key, now := eventKey{about, reason, message}, metav1.NewTime(c.now)

	e := c.eventByKey[key]
	if e == nil {
		c.serial++
		e = &corev1.Event{
			ObjectMeta:     metav1.ObjectMeta{Namespace: about.Namespace, Name: fmt.Sprintf("%s.%016x", about.Name, c.serial), CreationTimestamp: now},
			InvolvedObject: about, Type: corev1.EventTypeWarning, Reason: reason, Message: message, FirstTimestamp: now,
		}
		c.eventByKey[key] = e
		c.events = append(c.events, e)
	}

	e.Count++
	e.LastTimestamp = now
}
