package runstate

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Rollback is what a rollback would do now. Every view of a run shows it, and the engine runs its steps.
type Rollback struct {
	// Steps is empty if there is nothing to undo.
	Steps []plan.Planned `json:"-"`
	// IDs and Titles are those of the steps.
	IDs      []plan.StepID `json:"steps"`
	Titles   []string      `json:"titles"`
	Replaces NodeCount     `json:"replaces"`
	// Minutes is its estimated time; 0 if there is nothing to undo.
	Minutes int `json:"minutes"`
	// Returning is how many of those workers have a predecessor that still runs, and takes their place.
	Returning int `json:"returning,omitempty"`
	// MayReplaceMore means that it may also replace earlier nodes; see [plan.Problem.RollbackMayReplaceEarlierNodes].
	MayReplaceMore bool          `json:"mayReplaceMore,omitempty"`
	Downtime       plan.Downtime `json:"downtime,omitzero"`
	// WhyImpossible is empty if there is a rollback.
	WhyImpossible string `json:"whyImpossible,omitempty"`
}

// RollbackBy returns what the steps of a rollback would do now. observed are the running machines, or nil to go by the journal.
func (p *Position) RollbackBy(f plan.File, c Control, steps []plan.Planned, observed []journal.Machine) Rollback {
	workers := p.nodesOf(f, cluster.RoleNode, observed)
	f.Problem.SetNodes(steps, cluster.RoleControlPlane, p.nodesOf(f, cluster.RoleControlPlane, observed))
	f.Problem.SetNodes(steps, cluster.RoleNode, workers)

	current := p.currentProblem(f, c)
	current.SetRollbackMinutes(steps, plan.RollbackWorkers{
		Migrated: workers.Migrated, Returning: min(p.ExtraInstances(), workers.Migrated),
		HasEarlier:   len(workers.Earlier) > 0 || p.Nodes == nil && workers.Migrated < f.Problem.SizeOf(cluster.RoleNode),
		HasBegunRoll: plan.ReplacesWorkers(f.Steps[:p.Reached]),
	})

	r := Rollback{Steps: steps, IDs: []plan.StepID{}, Titles: []string{}}
	for _, s := range f.Problem.Retitle(steps, current) {
		r.IDs, r.Titles, r.Minutes = append(r.IDs, s.ID), append(r.Titles, s.Title), r.Minutes+s.Cost.Minutes
		r.Replaces.add(s.ID.Replaces(), s.Cost.Replaced)

		if downtime := f.DowntimeOf(s); !downtime.IsZero() {
			r.Downtime = downtime
		}
		if s.ID.Replaces() != "" && f.Problem.RollbackMayReplaceEarlierNodes() {
			r.MayReplaceMore = true
		}
	}
	r.Returning = min(p.ExtraInstances(), r.Replaces.Workers)
	if len(steps) > 0 {
		r.Minutes = max(r.Minutes, 1)
	}

	return r
}

// Rollback returns the rollback of the whole run, as far as the plan and the journal tell. From the middle of a step, the rollback
// itself may find that it needs fewer steps. It returns false if no rollback applies, as during one.
func (r Record) Rollback() (Rollback, bool) {
	at, err := Replay(r.Plan, r.Entries)
	if err != nil {
		return Rollback{}, false
	}

	return at.rollback(r.Plan, r.Control)
}

// RollbackMinutesAfter estimates the rollback of a plan after a step; 0 if there is none, or if it has nothing to undo.
func RollbackMinutesAfter(f plan.File, step int) int {
	at := Position{Reached: step}
	r, _ := at.rollback(f, Control{})

	return r.Minutes
}

func (p *Position) rollback(f plan.File, c Control) (Rollback, bool) {
	offered := f.RollbacksToOffer()
	after := func(step int) (plan.PlannedRollback, bool) {
		return lists.Find(offered, func(r plan.PlannedRollback) bool { return r.After == step })
	}

	planned, isKnown := after(p.Reached)
	isRollingBack := p.Pass.Direction == journal.Back && !p.IsPassDone()
	if !isKnown || isRollingBack {
		return Rollback{}, false
	}

	// An unfinished step that removes a temporary change may have left that to the rollback.
	before, _ := after(p.Reached - 1)
	if p.Begun && planned.WhyImpossible == "" && len(before.Steps) > len(planned.Steps) {
		planned = before
	}

	r := p.RollbackBy(f, c, lists.Map(planned.Steps, f.Problem.DescribeRollbackStep), nil)
	r.WhyImpossible = planned.WhyImpossible

	return r, true
}

// Summary completes the sentence "A rollback", with a phrase such as "takes about 9 min and replaces 2 workers, without API downtime".
func (r Rollback) Summary() string {
	switch {
	case r.WhyImpossible != "":
		return "is not possible: " + r.WhyImpossible
	case len(r.IDs) == 0:
		return "has nothing to undo"
	}

	nodes := r.Replaces.String()
	if r.MayReplaceMore && r.Replaces != (NodeCount{}) {
		nodes = "at least " + nodes
	}

	does := fmt.Sprintf("takes about %s and replaces %s", humanize.Minutes(r.Minutes), nodes)
	if r.Downtime.IsZero() {
		return fmt.Sprintf("%s, without API downtime%s", does, r.describeReturning())
	}
	return fmt.Sprintf("%s, with about %d min of API downtime%s", does, r.Downtime.Minutes, r.describeReturning())
}

// describeReturning continues the summary if old workers still run.
func (r Rollback) describeReturning() string {
	switch launches := r.Replaces.Workers - r.Returning; {
	case r.Returning == 0:
		return ""
	case launches == 0:
		return "; it launches no worker, since the pods return to old ones that still run"
	default:
		return "; it launches " + humanize.Count(launches, "worker") + ", since the other old ones still run"
	}
}
