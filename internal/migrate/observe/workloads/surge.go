package workloads

import (
	"cmp"
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// A surgeJudge says whether a workload's next pod can start beside the present one.
type surgeJudge struct {
	around    *surroundings
	room      *roomIndex
	fullQuota map[health.Ref]bool
	// mayRelease reports whether a run may take a pod out of its ReplicaSet.
	mayRelease func() bool
}

func newSurgeJudge(ctx context.Context, around *surroundings, room *roomIndex, fullQuota map[health.Ref]bool) surgeJudge {
	ask := func() bool {
		ctx, cancel := context.WithTimeout(ctx, nextPodsTimeout)
		defer cancel()

		return mayRelease(ctx, around.api)
	}

	return surgeJudge{around: around, room: room, fullQuota: fullQuota, mayRelease: sync.OnceValue(ask)}
}

// judgeSurges sets Surges or WhyNoSurge of each budget that requires exactly the pods that it has.
func (x budgetIndex) judgeSurges(ctx context.Context, j surgeJudge) {
	ctx, cancel := context.WithTimeout(ctx, nextPodsTimeout)
	defer cancel()

	var g errgroup.Group
	g.SetLimit(concurrentWorkloads)
	for _, budgets := range x {
		for _, b := range budgets {
			if s := b.summary; len(b.held) > 0 && s.Current && s.Expected > 0 && s.Desired == s.Expected {
				g.Go(func() error {
					j.judgeBudget(ctx, b)
					return nil
				})
			}
		}
	}
	_ = g.Wait() // an error is a reason against the surge
}

// mayRelease is true also for a user who may not drain nodes. That user makes a dry run, and another one is asked when the run starts.
func mayRelease(ctx context.Context, api API) bool {
	mayPatch, err := api.IsAllowed(ctx, kube.Access{Verb: "patch", Resource: "pods"})
	if err != nil || mayPatch {
		return mayPatch
	}

	mayEvict, err := api.IsAllowed(ctx, kube.Access{Verb: "create", Resource: "pods", Subresource: "eviction"})

	return err == nil && !mayEvict
}

func (j surgeJudge) judgeBudget(ctx context.Context, b *indexedBudget) {
	for _, p := range b.held {
		found := j.findObstacle(ctx, p)
		if found != (surgeObstacle{}) {
			b.summary.WhyNoSurge = found.why
			return
		}
	}

	b.summary.Surges = true
}

// A surgeObstacle keeps a pod from surging. It is zero if nothing does.
type surgeObstacle struct {
	// why is a clause. It is empty for a pod whose kind of workload never surges.
	why string
	// cause is why a workload with only this pod is down. If a read has failed, unknown is set instead.
	cause   audit.Cause
	unknown error
}

func (j surgeJudge) findObstacle(ctx context.Context, p heldPod) surgeObstacle {
	workload := p.described.Workload
	if health.HashLabel(workload) == "" {
		return surgeObstacle{cause: cannotRunTwice}
	}
	if _, err := j.around.readOwner(ctx, workload); err != nil {
		return obstacleOfRead(err)
	}

	around := j.around.of(ctx, p.described)
	switch move := podmove.Judge(p.described, around); {
	case move.Obstacle == podmove.NamespaceIsUnread:
		_, err := around.Namespace()
		return obstacleOfRead(err)
	case move.Way != podmove.Surges:
		return surgeObstacle{why: move.Why, cause: cmp.Or(causeOfObstacle[move.Obstacle], cannotRunTwice)}
	case j.fullQuota[workload]:
		return surgeObstacle{why: "its ResourceQuota is full", cause: hasFullQuota}
	case !j.room.fitsSuccessorOf(p.Pod):
		return surgeObstacle{why: "no other node would have room for it", cause: fitsNowhereElse}
	case !j.mayRelease():
		return surgeObstacle{why: "the kubeconfig's user may not patch pods", cause: lacksPermissions}
	}

	return surgeObstacle{}
}

// obstacleOfRead returns the obstacle of a read that has failed. A run that is denied that read evicts the pod.
func obstacleOfRead(err error) surgeObstacle {
	if nextpod.IsDenied(err) {
		return surgeObstacle{why: humanize.Line(err.Error()), cause: lacksPermissions}
	}

	return surgeObstacle{why: humanize.Line(err.Error()), unknown: err}
}
