package workload

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// A world is a cluster in which nothing happens by itself. All its objects are in the namespace shop.
type world struct {
	// inOtherGroup has the nodes of a second instance group, and invalid the failures of the cluster's validation.
	inOtherGroup []string
	invalid      []roll.Failure

	now       time.Time
	instances []roll.Instance
	pods      []*corev1.Pod
	serial    int

	// owners, refusals, events and nodeNames are by the name of a workload, or of a pod.
	owners    map[string]nextpod.Owner
	refusals  map[string]string
	events    map[string]corev1.Event
	nodeNames map[string]string
	namespace nextpod.Namespace
	volumes   podmove.Volumes
	// zones has that of each node.
	zones map[string]string
	// denied has the verbs on pods that the user lacks.
	denied map[string]bool
	// timesOut is true while the API server creates no pod, and gives no verdict on it.
	timesOut bool
	// together is true if the group has no limit, and podsPerNode is how many pods fit on a node.
	together    bool
	podsPerNode int64
}

func newWorld() *world {
	return &world{
		now:    time.Date(2027, 1, 5, 9, 0, 0, 0, time.UTC),
		owners: map[string]nextpod.Owner{}, refusals: map[string]string{}, events: map[string]corev1.Event{}, denied: map[string]bool{},
		nodeNames: map[string]string{}, zones: map[string]string{}, podsPerNode: 110,
	}
}

// setNode adds or changes a node. Those whose names begin with "old" are outdated.
func (w *world) setNode(name string, traits ...string) {
	at := slices.IndexFunc(w.instances, func(i roll.Instance) bool { return i.ID == name })
	if at < 0 {
		at = len(w.instances)
		w.instances = append(w.instances, roll.Instance{ID: name, Outdated: strings.HasPrefix(name, "old"), Node: &roll.Node{Name: name}})
	}

	i := &w.instances[at]
	for _, trait := range traits {
		switch key, value, _ := strings.Cut(trait, "="); key {
		case "zone":
			w.zones[name] = value
		case "other-group":
			w.inOtherGroup = append(w.inOtherGroup, name)
		case "detached":
			i.Detached = true
		case "tainted":
			i.Node.Tainted = true
		case "interrupted":
			i.Node.Interrupted = true
		case "works":
			i.Node.Problem = ""
		case "broken":
			i.Node.Problem = "is not Ready"
		case "cordoned", "open":
			i.Node.Cordoned, i.Node.Draining = trait == "cordoned", trait == "cordoned"
		case "gone":
			w.instances = slices.Delete(w.instances, at, at+1)
		}
	}
}

func (w *world) snapshot() roll.Snapshot {
	budget := limit.Budget{Together: w.together}
	groups := []roll.Group{{Name: "nodes", Budget: budget}, {Name: "others", Budget: budget}}
	for _, i := range w.instances {
		g := &groups[0]
		if slices.Contains(w.inOtherGroup, i.ID) {
			g = &groups[1]
		}

		g.Instances = append(g.Instances, i)
		if !i.Detached {
			g.Desired++
		}
	}

	return roll.Snapshot{Time: w.now, Groups: groups, Failures: w.invalid}
}

func (w *world) summaries() (all []Pod) {
	for _, p := range w.pods {
		all = append(all, Summarize(p))
	}

	return all
}

// setOwner adds or changes a workload, by settings such as replicas=2.
func (w *world) setOwner(kind, name string, settings ...string) {
	o, exists := w.owners[name]
	if !exists {
		apiVersion := map[string]string{"Job": "batch/v1", "CronJob": "batch/v1", "Database": "db.example.com/v1", "Rollout": "argoproj.io/v1alpha1"}[kind]
		if apiVersion == "" {
			apiVersion = "apps/v1"
		}
		o = nextpod.Owner{APIVersion: apiVersion, Kind: kind, Namespace: "shop", Name: name, UID: types.UID(name), Wanted: 1, HasReplicas: true}
	}

	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		n, _ := strconv.Atoi(value)
		switch key {
		case "replicas":
			o.Wanted = n
		case "maxSurge":
			o.Strategy.MaxSurge = n
		case "maxUnavailable":
			o.Strategy.MaxUnavailable = n
		case "minReadySeconds":
			o.MinReady = time.Duration(n) * time.Second
		case "OrderedReady":
			o.InOrder = true
		case "no-replicas":
			o.Wanted, o.HasReplicas = 0, false
		case "generateName":
			o.GenerateName = value
		case "deleted":
			o.Gone = true
		case "budget":
			spec := policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}}
			w.namespace.Budgets = []policyv1.PodDisruptionBudget{{Name: name, Spec: spec}}
		case "no-budget":
			w.namespace.Budgets = nil
		case "nodeName":
			w.nodeNames[name] = value
		case "retries":
			o.Job.Retries = n
		case "failed":
			o.Wanted, o.Job.Failure = 0, "it has failed (Job has reached the specified backoff limit)"
		case "cannot-create":
			o.Refusal = messages[value]
		case "budget-forbids":
			spec := policyv1.PodDisruptionBudgetSpec{MaxUnavailable: new(intstr.FromInt32(0)), Selector: &metav1.LabelSelector{}}
			w.namespace.Budgets = []policyv1.PodDisruptionBudget{{Name: name, Spec: spec}}
		default:
			panic("unknown setting " + setting)
		}
	}
	w.owners[name] = o
}

// messages are those of Kubernetes 1.34.
var messages = map[string]string{
	"account":        `pods "web-" is forbidden: error looking up service account shop/web: serviceaccount "web" not found`,
	"secret":         `secrets "db" not found`,
	"quota":          `pods "web-x" is forbidden: exceeded quota: pods, requested: pods=1, used: pods=1, limited: pods=1`,
	"room":           "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) were unschedulable.",
	"claim":          `persistentvolumeclaim "data" ` + nextpod.ErrClaimIsDeleted.Error(),
	"anti-affinity":  "0/3 nodes are available: 1 Insufficient cpu, 1 node(s) didn't match pod anti-affinity rules, 1 node(s) were unschedulable.",
	"taint":          "0/2 nodes are available: 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable. no new claims to deallocate, preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling.",
	"webhook":        `Internal error occurred: failed calling webhook "policy.example.com": failed to call webhook: no endpoints available for service "policy"`,
	"room-or-spread": "0/3 nodes are available: 1 Insufficient cpu, 1 node(s) didn't match pod topology spread constraints, 1 node(s) were unschedulable.",
	"label":          "0/2 nodes are available: 1 node(s) didn't match Pod's node affinity/selector, 1 node(s) were unschedulable.",
	"spread":         "0/3 nodes are available: 1 node(s) were unschedulable, 2 node(s) didn't match pod topology spread constraints.",
}

// addPod adds a pod of the workload whose name begins its own, or else one without a controller.
func (w *world) addPod(name string) *corev1.Pod {
	w.serial++
	p := &corev1.Pod{Namespace: "shop", Name: name, UID: types.UID(fmt.Sprint(w.serial)), CreationTimestamp: metav1.NewTime(w.now)}
	workload, _, _ := strings.Cut(name, "-")
	p.Labels, p.Spec.Containers = map[string]string{"app": workload}, []corev1.Container{{Name: "main"}}
	p.Status = corev1.PodStatus{Phase: corev1.PodPending, StartTime: new(metav1.NewTime(w.now))}

	if o, exists := w.owners[workload]; exists {
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: o.APIVersion, Kind: o.Kind, Name: o.Name, Controller: new(true)}}
		if health.HashLabel(o.Ref) != "" {
			setTemplate(p, o, "v1")
		}
		if o.Kind == "Job" {
			p.Spec.RestartPolicy = corev1.RestartPolicyNever
		}
	}

	w.pods = append(w.pods, p)
	return p
}

func setTemplate(p *corev1.Pod, o nextpod.Owner, hash string) {
	ref := &p.OwnerReferences[0]
	ref.APIVersion, ref.Kind, ref.Name, p.Labels[health.HashLabel(o.Ref)] = "apps/v1", "ReplicaSet", o.Name+"-"+hash, hash
}

func (w *world) findPod(name string) *corev1.Pod {
	for _, p := range w.pods {
		if p.Name == name || name == "trial" && health.IsMusters(p) {
			return p
		}
	}

	return nil
}

func (w *world) removePod(id podID) {
	w.pods = slices.DeleteFunc(w.pods, func(p *corev1.Pod) bool { return p.Name == id.Name })
}

// setPod adds or changes a pod. A word that is no trait is its node.
func (w *world) setPod(name string, traits ...string) {
	p := w.findPod(name)
	if p == nil {
		p = w.addPod(name)
	}

	for _, trait := range traits {
		key, value, _ := strings.Cut(trait, "=")
		if !w.setStatus(p, key, value) && !w.setSpec(p, key) {
			p.Spec.NodeName = trait
		}
	}
}

func (w *world) setSpec(p *corev1.Pod, trait string) bool {
	switch trait {
	case "tolerant":
		p.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	case "critical":
		p.Spec.PriorityClassName = "system-node-critical"
	case "claim":
		p.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}
	case "do-not-disrupt":
		p.Annotations = map[string]string{"karpenter.sh/do-not-disrupt": "true"}
	case "safe-to-evict", "busy":
		p.Annotations = map[string]string{"cluster-autoscaler.kubernetes.io/safe-to-evict": strconv.FormatBool(trait != "busy"), "budget": p.Annotations["budget"]}
	case "host-path":
		p.Spec.Volumes = []corev1.Volume{{Name: "data", HostPath: &corev1.HostPathVolumeSource{Path: "/srv/data"}}}
		p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	case "tied":
		p.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"f:spec": {"f:nodeName": {}}}`)}}
	case "spread":
		p.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
			MaxSkew: 1, TopologyKey: corev1.LabelTopologyZone, WhenUnsatisfiable: corev1.DoNotSchedule,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": p.Labels["app"]}},
		}}
	case "protected":
		p.Annotations = map[string]string{"budget": "refuses"}
	case "unprotected":
		p.Annotations = nil
	case "orphaned":
		p.OwnerReferences = nil
	case "pulls-always":
		p.Spec.Containers[0].ImagePullPolicy = corev1.PullAlways
	case "runs-once":
		p.Spec.RestartPolicy = corev1.RestartPolicyNever
	case "next-template":
		setTemplate(p, w.owners[p.Labels["app"]], "v2")
	case "slow-to-stop":
		p.Finalizers = []string{"example.com/slow"}
	case "terminating":
		p.DeletionTimestamp = new(metav1.NewTime(w.now))
	case "gone":
		w.removePod(idOf(p))
	default:
		return false
	}

	return true
}

func (w *world) setStatus(p *corev1.Pod, trait, value string) bool {
	at := metav1.NewTime(w.now)
	status, ready := corev1.ContainerStatus{Name: "main"}, corev1.ConditionFalse
	if len(p.Status.ContainerStatuses) > 0 {
		status = p.Status.ContainerStatuses[0]
	}
	run := func() {
		p.Status.Phase = corev1.PodRunning
		if status.State.Running == nil {
			status.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at}}
		}
	}

	switch trait {
	case "serving", "standby": // for a day
		at = metav1.NewTime(w.now.Add(-24 * time.Hour))
		p.CreationTimestamp, p.Status.StartTime = at, &at
		run()
		if trait == "serving" {
			ready = corev1.ConditionTrue
		}
	case "ready":
		run()
		ready = corev1.ConditionTrue
	case "unready":
		run()
	case "crashed":
		count, lasted, _ := strings.Cut(value, "x") // such as 1x30s, for one restart and a last run of 30 s
		restarts, _ := strconv.Atoi(count)
		lastRun, _ := time.ParseDuration(lasted)
		p.Status.Phase, status.RestartCount = corev1.PodRunning, int32(restarts)
		status.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled", StartedAt: metav1.NewTime(w.now.Add(-lastRun)), FinishedAt: at}
	case "restarted":
		status.RestartCount++
		run()
		ready = corev1.ConditionTrue
	case "no-image":
		status.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "shop/app:1: not found"}}
	case "rejected":
		p.Status.Phase, p.Status.Reason, p.Status.Message = corev1.PodFailed, "SysctlForbidden", `Pod was rejected: forbidden sysctl: "net.core.somaxconn" not allowlisted`
		return true
	case "start-error":
		p.Status.Phase, status.State = corev1.PodFailed, corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError"}}
	case "unschedulable":
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Reason: corev1.PodReasonUnschedulable, Message: messages[value]}}
		return true
	default:
		return false
	}

	p.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	if health.ReadyCondition(p).Status != ready {
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, LastTransitionTime: at}}
	}

	return true
}

// addVolume adds a PersistentVolume on a node or in a zone, with a claim of the same name.
func (w *world) addVolume(name, place string) {
	onNode := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{place}}
	if zone, isZone := strings.CutPrefix(place, "zone="); isZone {
		onNode.Key, onNode.Values = corev1.LabelTopologyZone, []string{zone}
	}
	affinity := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{onNode}}}}

	w.volumes.Add(&corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
		ClaimRef: &corev1.ObjectReference{Namespace: "shop", Name: name}, NodeAffinity: &corev1.VolumeNodeAffinity{Required: affinity},
	}})
}

func denial(verb string) error {
	return apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "", fmt.Errorf(`User "operator" cannot %s resource "pods"`, verb)) //nolint:staticcheck // Kubernetes's text
}

// answer returns the fact for a read.
func (w *world) answer(r read) fact {
	name, _, _ := strings.Cut(r.about.Name, "-")
	f := fact{at: w.now}

	switch r.kind {
	case readOwner:
		f.owner = w.owners[name]
		f.owner.Ref = r.about
	case readNamespace:
		f.namespace = w.namespace
	case readVolumes:
		f.volumes = w.volumes
	case readNodes:
		for _, i := range w.instances {
			n := corev1.Node{Name: i.ID, Labels: map[string]string{corev1.LabelTopologyZone: w.zones[i.ID]}}
			n.Status.Allocatable = corev1.ResourceList{corev1.ResourcePods: *resource.NewQuantity(w.podsPerNode, resource.DecimalSI)}
			f.nodes = append(f.nodes, n)
		}
	case readTrial:
		f.next = &corev1.Pod{Namespace: "shop", Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "shop/app:1"}}}}
		f.running = f.next.DeepCopy()
		f.running.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "main", ImageID: "docker.io/shop/app@sha256:4b1d"}}
	case readAdmission:
		f.next = &corev1.Pod{Namespace: "shop", Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main"}}}}
		f.next.Spec.NodeName, f.admission.Refusal = w.nodeNames[name], w.refusals[name]
		f.admission.Temporary = w.refusals[name] == messages["webhook"]
		if w.denied["create"] {
			f.admission = nextpod.Admission{Denied: denial("create")}
		}
	case readCronJobs:
		for _, o := range w.owners {
			if o.Kind == "CronJob" {
				f.cronJobs = append(f.cronJobs, nextpod.CronJob{Owner: o})
			}
		}
	}

	return f
}

// apply makes the changes of a decision, and describes them. It returns their errors.
func (w *world) apply(d decision, say func(format string, args ...any), beforeEviction func(*corev1.Pod)) map[string]error {
	failures := map[string]error{}
	for _, r := range d.releases {
		if w.denied["patch"] {
			failures[r.pod.key()] = denial("patch")
			continue
		}

		say("release %s", r.pod.Name)
		p := w.findPod(r.pod.Name)
		replicaSet, _ := json.Marshal(p.OwnerReferences[0])
		p.Labels = map[string]string{"app": p.Labels["app"], health.LabelReleased: p.Labels[health.HashLabel(r.pod.workload)]}
		p.Annotations, p.OwnerReferences = map[string]string{health.LabelReleased: string(replicaSet)}, []metav1.OwnerReference{r.owner}
	}

	for _, r := range d.reclamations {
		if r.successor.Name != "" {
			say("delete %s", r.successor.Name)
			w.removePod(r.successor)
		}

		say("put %s back into %s", r.pod.Name, r.pod.releasedFrom.Name)
		p := w.findPod(r.pod.Name)
		p.Labels = map[string]string{"app": p.Labels["app"], health.HashLabel(r.pod.workload): p.Labels[health.LabelReleased]}
		p.Annotations, p.OwnerReferences = nil, []metav1.OwnerReference{*r.pod.releasedFrom}
	}

	for _, id := range d.deletions {
		if strings.HasPrefix(id.Name, "muster-") {
			say("delete the trial pod")
		} else {
			say("delete %s", id.Name)
		}
		w.removePod(id)
	}
	for _, p := range d.newTrials {
		if w.denied["create"] {
			failures[idOf(p).key()] = denial("create")
			continue
		}
		if w.timesOut {
			failures[idOf(p).key()] = apierrors.NewTimeoutError("request did not complete within the allotted timeout", 0)
			continue
		}

		say("create a trial pod on %s%s", placeOf(p), pullOf(p))
		p.UID, p.CreationTimestamp = types.UID(p.Name), metav1.NewTime(w.now)
		w.pods = append(w.pods, p)
	}

	for _, p := range slices.Clone(w.pods) {
		if d.evictable[idOf(p)] == "" || p.DeletionTimestamp != nil {
			continue
		}

		if p.Annotations["budget"] == "refuses" {
			say("the budget refuses the eviction of %s", p.Name)
			continue
		}

		say("evict %s", p.Name)
		beforeEviction(p)
		p.DeletionTimestamp = new(metav1.NewTime(w.now.Add(5 * time.Minute)))
		if len(p.Finalizers) == 0 {
			w.removePod(idOf(p))
		}
	}

	return failures
}

func placeOf(trial *corev1.Pod) string {
	if trial.Spec.Affinity == nil {
		return "any node"
	}

	fields := trial.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields
	if fields[0].Operator == corev1.NodeSelectorOpIn {
		return fields[0].Values[0]
	}

	var avoided []string
	for _, field := range fields {
		avoided = append(avoided, field.Values[0])
	}

	return "any node but " + strings.Join(avoided, ", ")
}

// pullOf says which image a trial pulls even if its node has it.
func pullOf(trial *corev1.Pod) string {
	c := trial.Spec.Containers[0]
	if c.ImagePullPolicy != corev1.PullAlways {
		return ""
	}

	return ", which pulls " + c.Image
}
