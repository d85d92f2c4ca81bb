package workloads

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// applicationIndex finds what the replacement of the nodes would do to the operator's workloads, and which of them would stop it.
type applicationIndex struct {
	Options
	now      time.Time
	owners   map[health.Ref]*podOwner
	moving   []*movingPod
	problems map[problemKey]audit.WorkloadProblem
	// awaited counts the pods in each problem of the kind [audit.PodIsAwaited].
	awaited map[problemKey]int
	// kindServesNodes has [podmove.Context.KindServesNodes] for each [podmove.Pod.Kind]. judgeMoves sets it.
	kindServesNodes map[string]bool
}

// A workload has at most one problem of each kind.
type problemKey struct{ id, workload string }

// A podOwner is a controller, with what is kept of its pods.
type podOwner struct {
	ref, workload health.Ref
	// working is one of its ready pods on a node that is replaced; nil if there is none. onWorkers is true if any of them is on a worker.
	working   *corev1.Pod
	onWorkers bool
	// moving is that pod too; nil if no drain evicts it.
	moving *movingPod
	// evicted is true if Muster itself would evict such a pod.
	evicted bool
	// isRunning is true if any of its pods runs, on whichever node.
	isRunning bool
	// notReady has the lowest ordinal among the pods of a StatefulSet that are not ready; empty if all are.
	notReady string
}

func newApplicationIndex(o Options) *applicationIndex {
	o.DrainTimeout = cmp.Or(o.DrainTimeout, DefaultDrainTimeout)

	return &applicationIndex{
		Options: o, now: time.Now(), owners: map[health.Ref]*podOwner{}, problems: map[problemKey]audit.WorkloadProblem{}, awaited: map[problemKey]int{},
	}
}

// recordPod records a pod. g is the instance group of its node, and zero if the migration does not replace that node.
func (x *applicationIndex) recordPod(p *corev1.Pod, d podmove.Pod, g cluster.Group) {
	if !isApplication(p) {
		return
	}

	isReplaced, onWorker := g.Name != "", g.Role == cluster.RoleNode
	if isReplaced {
		x.recordData(p, d, onWorker)
	}
	if x.Ignores != nil && x.Ignores(p) {
		return
	}

	isEvicted := isDrained(g) && health.IsEvictable(p)
	if isEvicted {
		x.recordFinalizer(p, d.Workload, onWorker)
	}
	if !health.IsLive(p) {
		return
	}

	var moving *movingPod
	if isReplaced && health.IsEvictable(p) {
		moving = &movingPod{
			Pod: d, name: p.Name, onWorker: onWorker, isRunning: p.Status.Phase == corev1.PodRunning, isReady: health.IsReady(p),
			isDrained: isEvicted, toStop: timeToStop(p), toStart: timeToStart(p),
		}
		x.moving = append(x.moving, moving)
	}

	if !d.HasOwner() {
		return
	}
	if x.owners[d.Owner] == nil {
		x.owners[d.Owner] = &podOwner{ref: d.Owner, workload: d.Workload}
	}

	owner := x.owners[d.Owner]
	owner.isRunning = owner.isRunning || p.Status.Phase == corev1.PodRunning
	switch {
	case !health.IsReady(p) && d.Owner.Is("StatefulSet"):
		if owner.notReady == "" || nextpod.Ordinal(p.Name) < nextpod.Ordinal(owner.notReady) {
			owner.notReady = p.Name
		}
	case health.IsReady(p) && isReplaced:
		owner.keepWorking(p, moving)
		owner.onWorkers, owner.evicted = owner.onWorkers || onWorker, owner.evicted || isEvicted
	}
}

// keepWorking keeps the last pod of a StatefulSet, which needs all others, and the first of any other owner.
func (o *podOwner) keepWorking(p *corev1.Pod, moving *movingPod) {
	if o.working == nil || o.ref.Is("StatefulSet") && nextpod.Ordinal(p.Name) > nextpod.Ordinal(o.working.Name) {
		o.working, o.moving = withoutManagedFields(p), moving
	}
}

// needsNextPod reports whether the owner has to create a pod in place of its working one.
func (o *podOwner) needsNextPod() bool {
	return o.working != nil && (o.moving == nil || !o.moving.needsNoSuccessor())
}

// add records a problem, unless its workload has one of that kind.
func (x *applicationIndex) add(problem audit.WorkloadProblem) {
	key := problemKey{problem.ID, problem.Workload}
	if problem.ID == audit.PodIsAwaited {
		x.awaited[key]++
	}

	if earlier, exists := x.problems[key]; exists {
		onWorkers := earlier.OnWorkers || problem.OnWorkers
		if earlier.Needs >= problem.Needs {
			problem = earlier
		}
		problem.OnWorkers = onWorkers
	}

	x.problems[key] = problem
}

// found returns the problems, sorted.
func (x *applicationIndex) found() (all []audit.WorkloadProblem) {
	for key, problem := range x.problems {
		if others := x.awaited[key] - 1; others > 0 {
			problem.Text += "; the run would also wait for " + humanize.Count(others, "other pod")
		}
		all = append(all, problem)
	}
	slices.SortFunc(all, func(a, b audit.WorkloadProblem) int { return cmp.Compare(a.ID+a.Workload, b.ID+b.Workload) })

	return all
}
