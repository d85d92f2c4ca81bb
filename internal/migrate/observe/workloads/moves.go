package workloads

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// A movingPod is what is kept of a live pod that has to leave its node.
type movingPod struct {
	podmove.Pod
	name               string
	onWorker           bool
	isRunning, isReady bool
	// isDrained is true if Muster itself would drain its node.
	isDrained       bool
	toStop, toStart time.Duration

	// move is set by judgeMoves, unless no finding depends on it.
	move podmove.Move
}

// needsNoSuccessor reports whether the pod's owner will not be asked for another one.
func (p *movingPod) needsNoSuccessor() bool {
	return p.move.Way == podmove.EndsWithNode || p.move.Way == podmove.IsAwaited
}

// podCounts has the live pods of each workload.
type podCounts map[health.Ref]podmove.Count

func (x podCounts) recordPod(p *corev1.Pod, workload health.Ref) {
	count := x[workload]
	switch {
	case !health.IsLive(p):
		return
	case health.IsReady(p):
		count.Ready++
	case p.Spec.NodeName == "":
		count.Unscheduled++
	default:
		count.Unready++
	}

	x[workload] = count
}

// judgeMoves asks package podmove how the pods leave their nodes, and records what follows from that.
func (x *applicationIndex) judgeMoves(ctx context.Context, s *surroundings, counts podCounts) {
	ctx, cancel := context.WithTimeout(ctx, nextPodsTimeout)
	defer cancel()

	x.kindServesNodes = map[string]bool{}
	for _, p := range x.moving {
		if p.MayEndWithNode() && podmove.Judge(p.Pod, s.of(ctx, p.Pod)).Way == podmove.EndsWithNode {
			x.kindServesNodes[p.Kind()] = true
		}
	}

	var g errgroup.Group
	g.SetLimit(concurrentWorkloads)
	for _, p := range x.moving {
		// Whether a healthy service surges or is evicted changes no finding, and the answer would cost requests.
		count := counts[p.Workload]
		isService := p.HasOwner() && !p.RunsOnce && !p.MayEndWithNode()
		if isService && count.Unready+count.Unscheduled == 0 {
			continue
		}

		g.Go(func() error {
			around := s.of(ctx, p.Pod)
			around.KindServesNodes = x.kindServesNodes[p.Kind()]
			p.move = podmove.Judge(p.Pod, around)
			return nil
		})
	}
	_ = g.Wait() // an object that cannot be read is a part of the judgement

	for _, p := range x.moving {
		x.recordMove(p)

		if p.isDrained && p.isReady {
			x.recordLimit(p, counts[p.Workload], s.of(ctx, p.Pod))
		}
	}
}

// recordMove records a pod that the run would ask about, or wait for in vain.
func (x *applicationIndex) recordMove(p *movingPod) {
	add := func(id, subject string, needs time.Duration, format string, args ...any) {
		x.add(audit.WorkloadProblem{ID: id, Workload: subject, Text: fmt.Sprintf(format, args...), OnWorkers: p.onWorker, Needs: needs})
	}
	workload, timeout := p.Workload.Pattern(), humanize.Duration(x.DrainTimeout)

	if p.move.Way == podmove.IsLost {
		add(audit.PodIsLost, p.move.Answer, 0, "%s", p.move.Why)
	}

	hasSuccessor := p.HasOwner() && !p.RunsOnce && !p.needsNoSuccessor()
	switch {
	case !p.isDrained || !p.isRunning:
	case p.move.Way == podmove.IsAwaited:
		add(audit.PodIsAwaited, p.move.Answer, 0, "pod %s is at work, and %s", p.name, p.move.Why)
	case p.toStop > x.DrainTimeout:
		add(audit.MoveIsSlow, workload, p.toStop, "its preStop hook takes %s, and --drain-timeout is %s", humanize.Duration(p.toStop), timeout)
	case p.toStart > x.DrainTimeout && hasSuccessor:
		add(audit.MoveIsSlow, workload, p.toStart, "its first probe comes after %s, and --drain-timeout is %s", humanize.Duration(p.toStart), timeout)
	}
}

// recordLimit records a workload whose ready pod the run would not evict, because the workload lacks as many pods as it may.
func (x *applicationIndex) recordLimit(p *movingPod, count podmove.Count, around podmove.Context) {
	notReady := count.Unready + count.Unscheduled
	isReplaced := p.move.Way == podmove.IsEvicted || p.move.Way == podmove.Surges
	if notReady == 0 || !isReplaced {
		return
	}

	workload := around.Owner(p.Workload)
	lacking, limit := podmove.Lacking(workload, count), podmove.Limit(workload)
	if lacking < limit {
		return
	}

	problem := audit.WorkloadProblem{ID: audit.MoveIsStuck, Workload: p.Workload.Pattern(), OnWorkers: p.onWorker}
	state := fmt.Sprintf("it has %d of %d pods ready", count.Ready, count.Ready+notReady)
	switch {
	case p.move.Way == podmove.IsEvicted:
		problem.Text = fmt.Sprintf("%s, and may lack only %d, so Muster would not evict pod %s", state, limit, p.name)
	case count.Ready == 1:
		problem.Text = fmt.Sprintf("%s; if pod %s is a leader, its successor stays a standby, and its strategy forbids stopping it first", state, p.name)
	default: // the successor is ready first
		return
	}

	x.add(problem)
}
