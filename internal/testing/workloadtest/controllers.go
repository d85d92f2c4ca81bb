package workloadtest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	// createFailures counts the pods in a row that could not be created.
	createFailures int

	record  Record
	history []string
	// missing counts the evicted pods that are not back. evictedFrom counts the evictions since none was missing.
	missing     int
	evictedFrom map[*node]int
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

	w := &workload{Workload: spec, revision: 1, hash: c.randomText(10), evictedFrom: map[*node]int{}}
	c.workloads = append(c.workloads, w)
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
	c.note(w, fmt.Sprint("scaled to ", replicas))
	w.Replicas = replicas
	w.top.resize(replicas)
	w.settleAccount()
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
	switch w.Kind {
	case Deployment:
		c.syncDeployment(w)
	case ReplicaSet, Job:
		c.syncReplicas(w, w.top)
	case CronJob:
		for _, job := range w.children {
			c.syncReplicas(w, job)
		}
	case StatefulSet:
		c.syncStatefulSet(w)
	case Custom:
		c.syncCustom(w)
	case DaemonSet:
		c.syncDaemonSet(w)
	}
}

// activePods returns the pods of an owner, or of all for nil, that are neither being deleted nor finished.
func (w *workload) activePods(owner *object) []*pod {
	var active []*pod
	for _, p := range w.pods {
		isOwned := owner == nil || p.owner == owner
		if isOwned && p.DeletionTimestamp == nil && p.Status.Phase != corev1.PodSucceeded {
			active = append(active, p)
		}
	}

	return active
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

	if len(active) > want {
		slices.SortStableFunc(active, compareForDeletion)
		for _, p := range active[:len(active)-want] {
			c.deletePod(p)
		}
	}
}

// compareForDeletion puts first the pods that a ReplicaSet gives up first (ActivePodsWithRanks in pkg/controller/controller_utils.go).
func compareForDeletion(a, b *pod) int {
	if a.progress() != b.progress() {
		return a.progress() - b.progress()
	}

	if a.node != nil {
		doubledUp := b.node.podsOf[b.workload] - a.node.podsOf[a.workload]
		if doubledUp != 0 {
			return doubledUp
		}
	}

	return b.CreationTimestamp.Compare(a.CreationTimestamp.Time)
}

// progress ranks a pod: unassigned, Pending, Running, Ready.
func (p *pod) progress() int {
	switch {
	case p.node == nil:
		return 0
	case p.Status.Phase == corev1.PodPending:
		return 1
	case !p.isReady():
		return 2
	}

	return 3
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
	spareReady := max(0, countReady(w.activePods(nil))-minReady)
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

func (w *workload) nameOf(ordinal int) string { return w.Name + "-" + strconv.Itoa(ordinal) }

// syncStatefulSet follows the policy OrderedReady: it changes one pod at a time, and only while all before it are ready
// (pkg/controller/statefulset/stateful_set_control.go).
func (c *Cluster) syncStatefulSet(w *workload) {
	var outdated *pod
	for ordinal := range w.Replicas {
		p := c.findPod(w.Namespace, w.nameOf(ordinal))
		if p == nil {
			c.createPod(w, w.top, w.nameOf(ordinal))
			return
		}
		if p.DeletionTimestamp != nil || !p.isReady() {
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

func (c *Cluster) syncCustom(w *workload) {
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

// startJob starts the next Job of a CronJob, which is named after its minute, and keeps three that have succeeded
// (pkg/controller/cronjob/cronjob_controllerv2.go).
func (c *Cluster) startJob(w *workload) {
	job := c.newObject(Job, fmt.Sprintf("%s-%d", w.Name, c.now.Unix()/60), w.top)
	job.replicas = 1
	w.children = append(w.children, job)
	c.queueSync(w)

	const historyLimit = 3
	oldest := w.children[0]
	if len(w.children) <= historyLimit+1 || oldest.succeeded == 0 {
		return
	}

	w.children = w.children[1:]
	for _, p := range slices.Clone(w.pods) {
		if p.owner == oldest {
			c.deletePod(p)
		}
	}
}

// createPod creates a pod, with a generated name if name is empty. It reports whether the API server has accepted the pod.
func (c *Cluster) createPod(w *workload, owner *object, name string) bool {
	if owner != nil && w.Fault == CreationDenied && (c.began || w.FaultEverywhere) {
		c.denyCreation(w, owner, name)
		return false
	}

	p := &pod{workload: w, owner: owner, revision: w.revision}
	p.ObjectMeta = metav1.ObjectMeta{
		Namespace: w.Namespace, Name: name, UID: c.newUID(), CreationTimestamp: metav1.NewTime(c.now), Labels: map[string]string{"app": w.Name},
	}
	if owner != nil {
		owner.failure, w.createFailures = "", 0
		p.OwnerReferences = owner.references()
		p.labelFor(owner)
	}

	for p.Name == "" || c.findPod(p.Namespace, p.Name) != nil {
		p.GenerateName = owner.name + "-"
		p.Name = p.GenerateName + c.randomText(5)
	}

	p.key = p.Namespace + "/" + p.Name
	p.Spec = w.podSpec(p.Name, p.revision)
	p.Status.Phase = corev1.PodPending

	c.pods = slices.Insert(c.pods, c.searchPods(p.key), p)
	w.pods = append(w.pods, p)
	c.touch(p)
	c.whileAlive(p, 10*time.Millisecond, func() { c.schedule(p) })

	return true
}

// labelFor gives a pod the labels by which its owner knows it.
func (p *pod) labelFor(owner *object) {
	switch {
	case owner.hash != "":
		p.revision = owner.revision
		p.Labels["pod-template-hash"] = owner.hash
	case owner.kind == StatefulSet:
		p.GenerateName = owner.name + "-"
		p.Labels["controller-revision-hash"] = owner.name + "-" + p.workload.hash
		p.Labels["statefulset.kubernetes.io/pod-name"] = p.Name
	case owner.kind == Job:
		p.Labels["batch.kubernetes.io/job-name"] = owner.name
	}
}

// denyCreation reports a denied pod as its controller does (pkg/controller/controller_utils.go and
// statefulset/stateful_pod_control.go), which tries again at the pace of client-go's util/workqueue/default_rate_limiters.go.
func (c *Cluster) denyCreation(w *workload, owner *object, name string) {
	const denial = `admission webhook "policy.example.com" denied the request: the image is not signed`

	if owner.failure == "" {
		owner.failure, owner.failedAt = denial, c.now
	}

	message := "Error creating: " + denial
	if owner.kind == StatefulSet {
		message = fmt.Sprintf("create Pod %s in StatefulSet %s failed error: %s", name, owner.name, denial)
	}
	about := corev1.ObjectReference{APIVersion: owner.kind.apiVersion(), Kind: string(owner.kind), Namespace: w.Namespace, Name: owner.name, UID: owner.uid}
	c.warn(about, "FailedCreate", message)

	w.createFailures++
	c.after(backOff(w.createFailures, 5*time.Millisecond, 1000*time.Second), func() { c.queueSync(w) })
}
