package workloadtest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// workload is a [Workload] with its state.
type workload struct {
	Workload
	top *object // nil for a bare pod
	// children are the ReplicaSets of a Deployment or the Jobs of a CronJob, the oldest first.
	children []*object
	pods     []*pod
	revision int
	hash     string // of the current pod template
	syncDue  bool
	deleted  bool
	// hasClaim and hasHostPath say that the pods have the volumes that some faults are about.
	hasClaim, hasHostPath bool
	// volumeNodes has the node of each local volume, by its claim.
	volumeNodes map[string]*node
	hungPods    int // that have been created
	// createFailures counts the pods in a row that could not be created.
	createFailures int

	leader      *pod
	electionDue bool
	// served is whether the workload has a ready pod, since servedSince. It is kept only if another workload depends on it.
	served      bool
	servedSince time.Time

	outageClock
	record  Record
	history []string
	// missing counts the evicted pods that are not back. evictedFrom counts the evictions since none was missing.
	missing     int
	evictedFrom map[*node]int
	// missingOrigins has the node of each missing pod. The pod that was evicted first is taken to be back first.
	missingOrigins []*node
	// setbacks are the recent times at which the workload came to lack a pod without an eviction.
	setbacks []time.Time
	// gains are the times at which the pods of an autoscaler became ready while none was missing.
	gains []time.Time
}

// object is an API object that owns pods, directly or through another.
type object struct {
	kind       Kind
	name       string
	uid        types.UID
	created    time.Time
	generation int64
	parent     *object

	replicas  int    // of a ReplicaSet or Job
	revision  int    // of a ReplicaSet's pod template
	hash      string // likewise
	succeeded int    // pods of a Job
	failed    int    // likewise
	// endedAt is when a Job has completed or failed, or when the last Job of a CronJob has completed.
	endedAt time.Time
	// failure is why the last pod could not be created, since failedAt.
	failure  string
	failedAt time.Time
}

func (c *Cluster) addWorkload(spec Workload) {
	spec.Kind = cmp.Or(spec.Kind, Deployment)
	spec.Namespace = cmp.Or(spec.Namespace, "shop")
	spec.Replicas = cmp.Or(spec.Replicas, 1)
	spec.MilliCPU = cmp.Or(spec.MilliCPU, 100)
	spec.Lag = cmp.Or(spec.Lag, 50*time.Millisecond)
	spec.Parallel = spec.Parallel || spec.HasLeader || spec.Hung > 0
	spec.NoProbe = spec.NoProbe && !spec.HasLeader && spec.DependsOn == "" && spec.Hung == 0

	w := &workload{Workload: spec, revision: 1, hash: c.randomText(10), evictedFrom: map[*node]int{}, volumeNodes: map[string]*node{}}
	w.hasClaim = w.VolumeZone != "" || w.ReadWriteOnce || w.LocalVolume
	w.setFault(w.Fault)
	c.workloads = append(c.workloads, w)
	c.addDependent(w)

	if w.Kind == BarePod {
		c.createPod(w, nil, w.Name)
		return
	}

	w.top = c.newObject(w.Kind, w.Name, nil)
	w.top.replicas = w.Replicas
	c.queueSync(w)

	if w.Kind == CronJob {
		c.every(w.Every, func() { c.startJob(w) })
	}
	if w.RolloutEvery > 0 {
		c.every(w.RolloutEvery, func() { c.rollOut(w) })
	}
	if w.Autoscaler != nil {
		a := *w.Autoscaler
		c.every(a.Every, func() { c.scale(w, a.Min+c.random.IntN(a.Max-a.Min+1)) })
	}
}

// setFault sets the fault, and gives the pod template what the fault is about. That stays when the fault ends.
func (w *workload) setFault(fault Fault) {
	w.Fault = fault
	w.UsesConfig = w.UsesConfig || fault == ConfigMapDeleted || fault == SecretDeleted
	w.hasClaim = w.hasClaim || fault == AttachFails
	w.hasHostPath = w.hasHostPath || fault == MountFails
}

func (c *Cluster) newObject(kind Kind, name string, parent *object) *object {
	return &object{kind: kind, name: name, uid: c.newUID(), created: c.now, generation: 1, parent: parent, revision: 1}
}

func (o *object) resize(replicas int) {
	if o.replicas != replicas {
		o.replicas = replicas
		o.generation++
	}
}

func (c *Cluster) scale(w *workload, replicas int) {
	if w.deleted {
		return
	}

	c.note(w, fmt.Sprint("scaled to ", replicas))
	w.noteSetback(replicas-w.Replicas, c.now)
	w.Replicas = replicas
	w.top.resize(replicas)
	w.settleAccount(c.now)
	c.queueSync(w)
}

func (c *Cluster) rollOut(w *workload) {
	c.note(w, "rollout")
	w.revision++
	w.hash = c.randomText(10)
	w.top.generation++
	c.queueSync(w)
}

// queueSync makes a workload's controller look at it.
func (c *Cluster) queueSync(w *workload) {
	if w.syncDue {
		return
	}

	w.syncDue = true
	c.after(w.Lag, func() {
		w.syncDue = false
		c.sync(w)
	})
}

func (c *Cluster) sync(w *workload) {
	if w.deleted {
		return
	}

	switch w.Kind {
	case Deployment:
		c.syncDeployment(w)
		c.watchUnwanted(w)
	case ReplicaSet:
		c.syncReplicas(w, w.top)
	case Job:
		c.syncJob(w, w.top)
	case CronJob:
		for _, job := range w.children {
			c.syncJob(w, job)
		}
	case StatefulSet:
		c.syncStatefulSet(w)
	case Custom:
		c.syncOrdinals(w)
	case DaemonSet:
		c.syncDaemonSet(w)
	}
}

// activePods returns the pods of an owner, or of all for nil, that are neither being deleted nor finished.
func (w *workload) activePods(owner *object) []*pod {
	var active []*pod
	for _, p := range w.pods {
		isOwned := owner == nil || p.owner == owner
		if isOwned && p.DeletionTimestamp == nil && !p.hasFinished() {
			active = append(active, p)
		}
	}

	return active
}

// controlledPods returns the active pods that have not been released.
func (w *workload) controlledPods() []*pod {
	return slices.DeleteFunc(w.activePods(nil), (*pod).isReleased)
}

func countReady(pods []*pod) int {
	count := 0
	for _, p := range pods {
		if p.isReady() {
			count++
		}
	}

	return count
}

// syncReplicas keeps the pods of a ReplicaSet or Job. Both replace a pod as soon as it is being deleted
// (pkg/controller/replicaset/replica_set.go, pkg/controller/job/job_controller.go).
func (c *Cluster) syncReplicas(w *workload, owner *object) {
	active := w.activePods(owner)
	want := owner.replicas - owner.succeeded

	for range want - len(active) {
		if !c.createPod(w, owner, "") {
			return
		}
	}

	owner.failure = "" // a sync without an error ends the condition ReplicaFailure

	if len(active) > want {
		w.sortForDeletion(active)
		for _, p := range active[:len(active)-want] {
			if p.works {
				w.noteSetback(1, c.now)
			}
			c.deletePod(p)
		}
	}
}

// rolloutLimits returns a Deployment's maxSurge and maxUnavailable in pods. The default rounds one up and the other down.
func (w *workload) rolloutLimits() (surge, unavailable int) {
	if w.MaxSurge == 0 && w.MaxUnavailable == 0 {
		return (w.Replicas + 3) / 4, w.Replicas / 4
	}

	return w.MaxSurge, w.MaxUnavailable
}

// syncDeployment takes a step of a rolling update (pkg/controller/deployment/rolling.go). Scaling during a rollout is not
// proportional here.
func (c *Cluster) syncDeployment(w *workload) {
	if len(w.children) == 0 || w.children[len(w.children)-1].revision != w.revision {
		set := c.newObject(ReplicaSet, w.Name+"-"+w.hash, w.top)
		set.revision, set.hash = w.revision, w.hash
		w.children = append(w.children, set)
	}
	old, current := w.children[:len(w.children)-1], w.children[len(w.children)-1]
	if w.Recreate {
		c.recreate(w, old, current)
		return
	}

	surge, unavailable := w.rolloutLimits()

	oldReplicas := 0
	for _, set := range old {
		oldReplicas += set.replicas
	}
	room := max(0, w.Replicas+surge-oldReplicas-current.replicas)
	current.resize(min(w.Replicas, current.replicas+room))

	// Old pods that are not ready go first. Ready ones go as far as enough others are ready.
	minReady := w.Replicas - unavailable
	removable := oldReplicas + countReady(w.activePods(current)) - minReady
	spareReady := max(0, countReady(w.controlledPods())-minReady)
	for _, set := range old {
		if set.replicas == 0 || removable <= 0 {
			continue
		}

		unready := min(removable, max(0, set.replicas-countReady(w.activePods(set))))
		ready := min(spareReady, set.replicas-unready, removable-unready)
		set.resize(set.replicas - unready - ready)
		removable -= unready + ready
		spareReady -= ready

		if unready+ready > 0 {
			c.queueSync(w) // there may be room for new pods now
		}
	}

	for _, set := range w.children {
		c.syncReplicas(w, set)
	}

	const revisionHistoryLimit = 10
	if len(old) > revisionHistoryLimit && old[0].replicas == 0 {
		w.children = w.children[1:]
	}
}

// recreate starts the new pods of a rollout when all old ones are gone (pkg/controller/deployment/recreate.go). An evicted pod is
// replaced at once all the same, since its ReplicaSet does that.
func (c *Cluster) recreate(w *workload, old []*object, current *object) {
	for _, set := range old {
		set.resize(0)
		c.syncReplicas(w, set)
	}

	for _, p := range w.pods {
		if p.owner != nil && p.owner != current {
			return
		}
	}

	current.resize(w.Replicas)
	c.syncReplicas(w, current)
}

func (w *workload) nameOf(ordinal int) string { return w.Name + "-" + strconv.Itoa(ordinal) }

// syncStatefulSet changes one pod at a time, and only while all before it are ready. With the policy Parallel, that holds only for
// a rollout (pkg/controller/statefulset/stateful_set_control.go).
func (c *Cluster) syncStatefulSet(w *workload) {
	if w.Parallel {
		c.syncOrdinals(w)
	}

	var outdated *pod
	for ordinal := range w.Replicas {
		p := c.findPod(w.Namespace, w.nameOf(ordinal))
		if p == nil && !w.Parallel {
			c.createPod(w, w.top, w.nameOf(ordinal))
		}
		if p == nil || p.DeletionTimestamp != nil || !p.isReady() {
			return
		}
		if p.revision != w.revision {
			outdated = p
		}
	}

	surplus := w.surplusPods()
	switch {
	case len(surplus) > 0:
		c.deletePod(surplus[0])
	case outdated != nil:
		c.deletePod(outdated)
	}
}

// surplusPods returns the pods whose ordinal is beyond the replicas, the highest first.
func (w *workload) surplusPods() []*pod {
	var surplus []*pod
	for _, p := range w.pods {
		if p.ordinal() >= w.Replicas {
			surplus = append(surplus, p)
		}
	}

	slices.SortFunc(surplus, func(a, b *pod) int { return b.ordinal() - a.ordinal() })

	return surplus
}

func (p *pod) ordinal() int {
	ordinal, _ := strconv.Atoi(strings.TrimPrefix(p.Name, p.workload.Name+"-")) // nameOf made it
	return ordinal
}

// syncOrdinals creates all missing pods, and deletes all surplus ones.
func (c *Cluster) syncOrdinals(w *workload) {
	for ordinal := range w.Replicas {
		if c.findPod(w.Namespace, w.nameOf(ordinal)) == nil {
			c.createPod(w, w.top, w.nameOf(ordinal))
		}
	}

	for _, p := range w.surplusPods() {
		c.deletePod(p)
	}
}

// syncDaemonSet puts a pod on each selected node. Its pods tolerate every taint, and always find room.
func (c *Cluster) syncDaemonSet(w *workload) {
	w.Replicas = 0
	for _, n := range c.nodes {
		if !n.hasLabels(w.NodeSelector) {
			continue
		}

		w.Replicas++
		if n.podsOf[w] == 0 && c.createPod(w, w.top, "") {
			c.bind(w.pods[len(w.pods)-1], n)
		}
	}
}
