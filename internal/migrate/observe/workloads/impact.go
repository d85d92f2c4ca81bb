package workloads

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// This file finds the workloads that will be down, run twice, or lose the data of an emptyDir volume.
//
// A run takes a second pod from a workload only after the first is ready on a new node. So a workload is down only if it has one ready
// pod, or if all its pods are on one node and can go nowhere else.

// servingIndex has the workloads that have a ready pod, including kOps's add-ons.
type servingIndex map[health.Ref]*servingWorkload

type servingWorkload struct {
	// pod is one of its ready pods, on a node that is replaced if there is such a pod.
	pod heldPod
	// isOnSeveralNodes is true if its ready pods have more than one node.
	isOnSeveralNodes bool
	// outlivesNodes is true if one of them is on a node that is not replaced.
	outlivesNodes bool
	onWorkers     bool

	// cause and unknown are set by [impactJudge.judge].
	cause   audit.Cause
	unknown error
}

// recordPod records a pod. g is the instance group of its node, and zero if the migration does not replace that node.
func (x servingIndex) recordPod(p *corev1.Pod, d podmove.Pod, g cluster.Group) {
	isTask := d.HasOwner() && podmove.IsTask(d.RunsOnce, d.Owner)
	isLeftOut := isTask || isStatic(p) || health.IsMusters(p) || health.IsDNSController(p)
	if isLeftOut || !health.IsEvictable(p) || !health.IsLive(p) || !health.IsReady(p) {
		return
	}

	w := x[d.Workload]
	if w == nil {
		w = &servingWorkload{}
		x[d.Workload] = w
	}

	switch {
	case g.Name == "":
		w.outlivesNodes = true
	case w.pod.Pod == nil:
		w.pod = heldPod{withoutManagedFields(p), d}
	case w.pod.Spec.NodeName != p.Spec.NodeName:
		w.isOnSeveralNodes = true
	}
	w.onWorkers = w.onWorkers || g.Role == cluster.RoleNode
}

// An impactJudge foresees the moves of a run.
type impactJudge struct {
	*indexes
	surges  surgeJudge
	cluster *observe.Cluster
	// awayAtOnce has how many workers of each group may be terminated before their replacements start.
	awayAtOnce map[string]int
}

// judgeImpact returns what the run will do to the workloads. quotasAreKnown is false if a next pod was not shown to the API server.
func (x *indexes) judgeImpact(ctx context.Context, c *observe.Cluster, surges surgeJudge, quotasAreKnown bool) *audit.Impact {
	ctx, cancel := context.WithTimeout(ctx, nextPodsTimeout)
	defer cancel()

	j := impactJudge{indexes: x, surges: surges, cluster: c, awayAtOnce: workersAwayAtOnce(c, x.applications.MaxAway)}

	var g errgroup.Group
	g.SetLimit(concurrentWorkloads)
	for _, w := range x.serving {
		if w.pod.Pod != nil && !w.outlivesNodes {
			g.Go(func() error {
				w.cause, w.unknown = j.judge(ctx, w)
				return nil
			})
		}
	}
	_ = g.Wait() // the errors are in the workloads

	rows, unknown := x.serving.found()

	surgesOnlyPod := func(w audit.AffectedWorkload) bool { return w.Effect == audit.RunsTwice }
	if !quotasAreKnown && slices.ContainsFunc(rows, surgesOnlyPod) {
		unknown = cmp.Or(unknown, "ResourceQuotas were not checked, and a full one takes down a workload that would run twice")
	}

	return audit.NewImpact(rows, unknown)
}

// found returns the rows of the judged workloads, and names those that could not be judged, with the first reason.
func (x servingIndex) found() (rows []audit.AffectedWorkload, unknown string) {
	unread := 0
	var firstErr error

	byName := func(a, b health.Ref) int { return strings.Compare(a.Pattern(), b.Pattern()) }
	for _, ref := range slices.SortedFunc(maps.Keys(x), byName) {
		w := x[ref]
		add := func(cause audit.Cause) {
			rows = append(rows, audit.AffectedWorkload{Workload: ref.Pattern(), Cause: cause, OnWorkers: w.onWorkers, HasClaims: w.pod.described.HasClaims()})
		}

		if w.unknown != nil {
			unread, firstErr = unread+1, cmp.Or(firstErr, w.unknown)
		}
		if w.cause != noImpact {
			add(w.cause)
		}
		if w.pod.described.HasOnlyEmptyDir {
			add(hasOnlyEmptyDir)
		}
	}

	if firstErr != nil {
		unknown = humanize.Count(unread, "workload") + " could not be read: " + humanize.Line(humanize.FirstLine(firstErr))
	}

	return rows, unknown
}

// judge says why a workload is down or runs twice. The first case that applies decides, so that its fix is one that helps.
func (j impactJudge) judge(ctx context.Context, w *servingWorkload) (audit.Cause, error) {
	p, workload := w.pod.described, w.pod.described.Workload
	group, hasOneReadyPod := j.groups[w.pod.Spec.NodeName], j.counts[workload].Ready == 1
	isIgnored := j.applications.Ignores != nil && j.applications.Ignores(w.pod.Pod)
	mayLoseAllPods := hasOneReadyPod || !j.budgets.keepsOneOf(w.pod.Pod)

	switch {
	case j.needsNoSuccessor(ctx, p, isIgnored):
		return noImpact, nil
	case !p.HasOwner():
		return hasNoController, nil
	case isIgnored && mayLoseAllPods:
		return isGivenUp, nil
	case w.isOnSeveralNodes:
		return noImpact, nil
	case j.addons.confined[workload]:
		return needsOnlyControlPlaneNode, nil
	case !isDrained(group) && hasOneReadyPod:
		return audit.DrainedByOperator, nil
	case !isDrained(group) && mayLoseAllPods:
		return sharesManualNode, nil
	case j.waitsForReplacement(w.pod.Pod, group):
		return lacksRoom, nil
	case !hasOneReadyPod:
		return noImpact, nil
	}

	return j.judgeOnlyReadyPod(ctx, w.pod)
}

// needsNoSuccessor reports whether a pod ends with its node, or by itself.
func (j impactJudge) needsNoSuccessor(ctx context.Context, p podmove.Pod, isIgnored bool) bool {
	if !p.RunsOnce && !p.MayEndWithNode() {
		return false // which spares the requests
	}

	around := j.surges.around.of(ctx, p)
	around.KindServesNodes = j.applications.kindServesNodes[p.Kind()]
	way := podmove.Judge(p, around).Way

	return way == podmove.EndsWithNode || way == podmove.IsAwaited && !isIgnored
}

// waitsForReplacement reports whether a pod may get no other node until its own has been terminated and replaced.
func (j impactJudge) waitsForReplacement(p *corev1.Pod, g cluster.Group) bool {
	if !terminatesFirst(j.cluster, g) {
		return false
	}

	return !j.fitsBeside(p.Spec.NodeName, p) || !j.room.holdsNeighborsOf(p, j.awayAtOnce[g.Name])
}

// judgeOnlyReadyPod says whether the only ready pod of a workload stops before or after its successor is ready.
func (j impactJudge) judgeOnlyReadyPod(ctx context.Context, p heldPod) (audit.Cause, error) {
	workload := p.described.Workload
	count := j.counts[workload]

	found := j.surges.findObstacle(ctx, p)
	switch {
	case found.unknown != nil:
		return noImpact, found.unknown
	case found.cause == cannotRunTwice && count.Unready > 0:
		return hasStandbys, nil
	case found.cause != noImpact:
		return found.cause, nil
	case !j.room.spreadAllowsSuccessorOf(p.Pod):
		return fitsNowhereElse, nil
	}

	// A successor that waits for the leader's lock gets it only if the strategy lets the leader stop first.
	owner := j.surges.around.of(ctx, p.described).Owner(workload)
	mayStopFirst := podmove.Lacking(owner, count) < owner.Strategy.MaxUnavailable

	switch {
	case count.Unready > 0 && mayStopFirst:
		return hasStandbys, nil
	case owner.Wanted != 1 || !isApplication(p.Pod):
		return noImpact, nil
	case mayStopFirst:
		return runsTwiceUnlessLocked, nil
	}

	return runsTwice, nil
}
