package plan

import (
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// The planning figures for the steps of a rollback that replace no node.
const (
	// kopsRestore is a preview and an update by kOps, until the add-ons are applied. The control plane's launch templates need two.
	kopsRestore = 90 * time.Second
	// cleanupStep is a step of [Plan.cleanupSteps].
	cleanupStep = 15 * time.Second
)

// RollbackWorkers are the workers, as a rollback finds them.
type RollbackWorkers struct {
	// Migrated is how many it replaces, and Returning how many of those have a predecessor that still runs.
	Migrated, Returning int
	// HasEarlier is true if workers from before the migration are left, so that no canary is needed.
	HasEarlier bool
	// HasBegunRoll is false if the migration has come no further than the canaries.
	HasBegunRoll bool
}

// SetRollbackMinutes estimates the steps of a rollback via kOps, after [Problem.SetNodes]. Their minutes add up to the rounded total, so a
// short step may have none.
func (p Problem) SetRollbackMinutes(steps []Planned, workers RollbackWorkers) {
	if p.Via != Kops {
		return
	}

	afterCNI, cniMinutes := p.estimateCNIRollout(steps)
	canaries, rest := p.estimateWorkerRollback(workers)

	var total time.Duration
	for i, s := range steps {
		before := wholeMinutes(total)

		switch {
		case s.ID.Restores() == cluster.RoleControlPlane:
			total += 2 * kopsRestore
		case s.ID.Restores() != "":
			total += kopsRestore
		case s.ID.IsCanary() && p.MusterReplacesWorkers():
			total += canaries
		case s.ID.Replaces() == cluster.RoleNode && p.MusterReplacesWorkers():
			total += rest
		case s.ID == StepUnexpose:
			total += cleanupStep
		case s.ID.Replaces() != "", s.Cost.Minutes > 1: // the others take seconds
			total += time.Duration(s.Cost.Minutes) * time.Minute
		}

		if afterCNI == &steps[i] && s.ID.Restores() != "" {
			total += time.Duration(cniMinutes) * time.Minute
		}
		steps[i].Cost.Minutes = wholeMinutes(total) - before
	}
}

// estimateWorkerRollback returns how long Muster takes for the canaries of a rollback, and for the other workers. It has no soak.
func (p *Problem) estimateWorkerRollback(w RollbackWorkers) (canaries, rest time.Duration) {
	launches := w.Migrated - w.Returning
	hasOnlyEmptyCanaries := launches == 0 && !w.HasBegunRoll && p.launchesAllTogether()
	if w.Migrated == 0 || hasOnlyEmptyCanaries {
		return 0, time.Duration(min(w.Migrated, 1)) * cleanupStep
	}

	together, limited := p.countWorkerGroups()
	firstBatches, otherBatches := p.countBatches(allClasses)
	if w.HasEarlier {
		atOnce := divideRoundingUp(p.workerCount()-limited, otherBatches)
		firstBatches, otherBatches = 0, divideRoundingUp(launches, atOnce)
	} else {
		launches -= together + limited
	}

	returningBatches := time.Duration(divideRoundingUp(w.Returning, p.MaxWorkersAway()))
	returning := returningBatches*limit.ReturnPods + time.Duration(w.Returning)*limit.PerReturningWorker

	waits := time.Duration(min(p.TrafficWaits, otherBatches)) * limit.TrafficWait
	if !p.launchesAllTogether() {
		returning += returningBatches * limit.Successors // a worker's pods have all moved, and not only half of them
		return time.Duration(firstBatches) * limit.PerRollbackBatch, time.Duration(otherBatches)*limit.PerRollbackBatch + returning + waits
	}

	canaries = time.Duration(firstBatches) * limit.SlowBoot
	if w.Returning == w.Migrated {
		return canaries, returning + waits
	}

	perBatch := limit.MoveAllPods
	if launches > 0 {
		perBatch += limit.SlowBoot
	}
	turns := time.Duration(w.Migrated) * time.Minute / limit.WorkersPerMinute

	return canaries, time.Duration(max(otherBatches, 1))*perBatch + turns + waits
}
