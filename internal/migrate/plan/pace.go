package plan

import (
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// BackupWait is how long a new control plane may take to back up etcd, which is etcd-manager's default interval. A migration waits for
// that backup, and no step's estimate includes it, since it is often there at once.
const BackupWait = 15 * time.Minute

// AwaitsBackup reports whether a step ends with that wait.
func (p Problem) AwaitsBackup(s Planned) bool {
	return s.ID.ReplacesAll(cluster.RoleControlPlane) && !s.Reverts && p.Via != Lab
}

// A Pace says how the time of a step divides. A step that replaces no node is one batch.
type Pace struct {
	// Lead passes before the first batch, while the CNI restarts its pods.
	Lead time.Duration
	// Batches follow each other, and each takes PerBatch.
	Batches  int
	PerBatch time.Duration
	// Unbroken is the time from the beginning of the first batch until the run can pause without leaving work half done.
	Unbroken time.Duration
	// Together is true if all successors are launched together, so that further nodes add no batch.
	Together bool

	atOnce int
}

// Total returns the time of the whole step.
func (p Pace) Total() time.Duration { return p.Lead + time.Duration(p.Batches)*p.PerBatch }

// BatchesFor returns in how many batches the step replaces a number of nodes.
func (p Pace) BatchesFor(nodes int) int {
	batches := divideRoundingUp(nodes, p.atOnce)
	if p.Together {
		return min(batches, p.Batches)
	}

	return batches
}

func divideRoundingUp(n, by int) int { return (n + max(by, 1) - 1) / max(by, 1) }

// Paces returns the pace of each step of a migration or a rollback. current is p with the limits that are in effect now.
func (p Problem) Paces(steps []Planned, current Problem) []Pace {
	afterCNI, cniMinutes := p.estimateCNIRollout(steps)

	paces := make([]Pace, len(steps))
	for i, s := range steps {
		lead := 0
		if afterCNI == &steps[i] && s.ID.Replaces() != "" {
			lead = min(cniMinutes, s.Cost.Minutes)
		}

		paces[i] = p.paceOf(s, s.Cost.Minutes-lead, &current)
		paces[i].Lead = time.Duration(lead) * time.Minute
	}

	return paces
}

// paceOf divides the minutes that the plan has for a step's batches.
func (p *Problem) paceOf(s Planned, minutes int, current *Problem) Pace {
	nodes, batches := s.Cost.Replaced, s.Cost.Replaced
	if s.ID.Replaces() == cluster.RoleNode {
		batches = divideRoundingUp(nodes, current.MaxWorkersAway())
	}

	migratesWorkers := s.ID.Replaces() == cluster.RoleNode && !s.Reverts && p.workerCount() > 0
	if migratesWorkers {
		minutes = max(minutes+current.minutesOfWorkers(s.ID)-p.minutesOfWorkers(s.ID), 0)

		canaries, rest := current.countBatches(allClasses)
		batches = rest
		if s.ID.IsCanary() {
			nodes, batches = len(p.GroupsWithRole(cluster.RoleNode)), canaries
		}
	}

	batches = max(batches, 1)
	total := time.Duration(minutes) * time.Minute
	pace := Pace{Batches: batches, PerBatch: total / time.Duration(batches), atOnce: divideRoundingUp(nodes, batches)}

	isAnyTogether := s.ID.Replaces() == cluster.RoleNode && current.LaunchesAnyTogether()
	pace.Together = isAnyTogether && current.launchesAllTogether()

	switch who := current.whoReplacesWorkers(); {
	case pace.Together, who == byRollingUpdate, who == byOperator:
		pace.Unbroken = total
	case isAnyTogether && !s.ID.IsCanary():
		pace.Unbroken = max(pace.PerBatch, limit.PerWorker+limit.Successors+current.Soak()+limit.SecondHalf)
	default:
		pace.Unbroken = pace.PerBatch
	}

	return pace
}

func (p *Problem) minutesOfWorkers(id StepID) int {
	canaries, rest := p.rollMinutes(allClasses)
	if id.IsCanary() {
		return canaries
	}

	return rest
}

// Retitle returns the steps with titles that name the limit of current, instead of that of p.
func (p Problem) Retitle(steps []Planned, current Problem) []Planned {
	if p.Limit() == current.Limit() {
		return steps
	}

	steps = slices.Clone(steps)
	for i, s := range steps {
		if s.ID.ReplacesAll(cluster.RoleNode) {
			steps[i].Title = strings.Replace(s.Title, ", "+p.describePace(), ", "+current.describePace(), 1)
		}
	}

	return steps
}
