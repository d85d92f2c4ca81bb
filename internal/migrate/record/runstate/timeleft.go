package runstate

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// TimeLeft estimates how long the rest of a migration or a rollback takes, without the waits for the operator. Every view shows this value.
// It is zero if no step is left.
type TimeLeft struct {
	Minutes int `json:"minutes"`
	// BackupMinutes is how long the wait for a backup of etcd may take in addition; see [plan.BackupWait].
	BackupMinutes int `json:"backupMinutes,omitempty"`
	// ApprovalStep is the next step that lacks its approval, and ApprovalMinutes the time until the run comes to it. Both are 0 if there is
	// none, or if the run is there.
	ApprovalStep    int `json:"approvalStep,omitempty"`
	ApprovalMinutes int `json:"approvalMinutes,omitempty"`

	asOf                time.Time
	left, untilApproval time.Duration
	// countsDown is how much of that time passes without news. A blocked drain brings the end no nearer than its batch would.
	countsDown time.Duration
}

// At returns the estimate for a later time, if the journal has got no news until then.
func (t TimeLeft) At(now time.Time) TimeLeft {
	if t.asOf.IsZero() {
		return t
	}

	passed := min(max(now.Sub(t.asOf), 0), t.countsDown)
	t.Minutes = roundToMinutes(t.left - passed)
	if t.ApprovalStep > 0 {
		t.ApprovalMinutes = roundToMinutes(t.untilApproval - passed)
	}

	return t
}

// roundToMinutes returns at least 1.
func roundToMinutes(d time.Duration) int { return max(int(d.Round(time.Minute)/time.Minute), 1) }

// String returns "about 20 min, plus up to 15 min for a backup of etcd"; empty for the zero value.
func (t TimeLeft) String() string {
	if t.Minutes == 0 {
		return ""
	}

	return "about " + humanize.Minutes(t.Minutes) + t.DescribeBackup()
}

// DescribeBackup returns the end of that phrase; empty if no wait for a backup is ahead.
func (t TimeLeft) DescribeBackup() string {
	if t.BackupMinutes == 0 {
		return ""
	}

	return ", plus up to " + humanize.Minutes(t.BackupMinutes) + " for a backup of etcd"
}

// A Schedule has the remaining steps of a pass with their times, under the limits and the approvals that are in effect.
type Schedule struct {
	// Steps have titles that name the limit in effect.
	Steps []plan.Planned

	now     time.Time
	problem plan.Problem
	paces   []plan.Pace
	// awaitsApproval is true for each step that needs an approval, and has none.
	awaitsApproval []bool

	// The rest is about the first step.
	isBegun bool
	clock   stepClock
	soakEnd time.Time
}

// Schedule returns the schedule of the run. Before its start, and after a rollback to a step, that is the migration's.
func (r Record) Schedule(now time.Time) Schedule {
	at, err := Replay(r.Plan, r.Entries)
	if err != nil {
		return Schedule{}
	}

	return at.Schedule(r, now)
}

// Schedule is [Record.Schedule] for a caller that has replayed the journal of r.
func (p *Position) Schedule(r Record, now time.Time) Schedule {
	pass := p.Pass
	if p.FinalResult() == "" && (pass.Number == 0 || p.IsPassDone()) {
		pass = NewPass(r.Plan, journal.BegunDetail{Pass: pass.Number + 1, Direction: journal.Forward, After: p.Reached})
	}

	planned, current := r.Plan.Problem, p.currentProblem(r.Plan, r.Control)
	all := pass.Steps
	if pass.Direction == journal.Forward { // the steps before a partial rollback have their part in the CNI's rollout
		all = slices.Concat(r.Plan.Steps[:pass.After], pass.Steps)
	}
	first := len(all) - len(pass.Steps) + pass.Done

	s := Schedule{
		Steps: planned.Retitle(all[first:], current), now: now, problem: current, paces: planned.Paces(all, current)[first:],
		isBegun: p.Begun, clock: p.clock, soakEnd: r.SoakEnd(now),
	}
	for i, step := range s.Steps {
		_, isApproved := r.Control.Approval(pass.Number, step)
		s.awaitsApproval = append(s.awaitsApproval, step.NeedsApproval && !isApproved && (i > 0 || !p.Begun))
	}

	return s
}

// currentProblem returns a plan's problem with the limits that the operator has set since, and with who really replaces the workers.
func (p *Position) currentProblem(f plan.File, c Control) plan.Problem {
	problem := f.Problem
	if p.drivesTerraform {
		problem = problem.ReplacedByMuster()
	}
	if c.MaxAway != nil {
		problem = problem.WithMaxAway(c.Limit(problem.Limit()))
	}
	problem.SetSoak(new(c.SoakTime(problem.Soak())))

	return problem
}

// TimeLeft adds up the steps.
func (s Schedule) TimeLeft() TimeLeft {
	if len(s.Steps) == 0 {
		return TimeLeft{}
	}

	t := TimeLeft{asOf: s.now}
	for i, step := range s.Steps {
		if i > 0 && s.awaitsApproval[i] && t.ApprovalStep == 0 {
			t.ApprovalStep, t.untilApproval = step.Number, t.left
		}
		if s.problem.AwaitsBackup(step) {
			t.BackupMinutes = roundToMinutes(plan.BackupWait)
		}

		left, countsDown := s.estimateStep(i)
		t.left, t.countsDown = t.left+left, t.countsDown+countsDown
	}

	return t.At(s.now)
}

// StepMinutes returns the time that is left of the step with index i.
func (s Schedule) StepMinutes(i int) int {
	left, _ := s.estimateStep(i)
	return int(left.Round(time.Minute) / time.Minute)
}

// estimateStep returns the time that is left of a step, and how much of that passes without news.
func (s Schedule) estimateStep(i int) (left, countsDown time.Duration) {
	pace := s.paces[i]
	if i > 0 || !s.isBegun {
		return pace.Total(), 0
	}

	batches, perBatch := s.batchesLeft(i), pace.PerBatch
	if measured := s.clock.usualTime(); measured > 0 && !pace.Together {
		perBatch = measured
	}

	// The clock runs for the batch in progress, or for what comes before the first.
	current := perBatch
	left = time.Duration(batches) * perBatch
	switch {
	case s.Steps[i].ID.Replaces() == "":
	case len(s.clock.began) == 0:
		current, left = pace.Lead, left+pace.Lead
	case !s.clock.isInRoll && !pace.Together:
		current = 0
	}

	current = min(current, left)
	worked := min(s.clock.workedUntil(s.now), current)
	left, countsDown = left-worked, current-worked

	if soak := s.soakEnd.Sub(s.now); soak > 0 && (pace.Together || left < soak+limit.SecondHalf) {
		left, countsDown = soak+limit.SecondHalf, soak
	}
	if s.clock.isIdle {
		countsDown = 0
	}

	return left, countsDown
}

// batchesLeft counts the batches of a step that have not finished.
func (s Schedule) batchesLeft(i int) int {
	step, pace := s.Steps[i], s.paces[i]
	countsNodes := step.ID.Replaces() != "" && (step.Cost.Replaced > 0 || s.clock.knowsNodes)
	if i > 0 || !s.isBegun || !countsNodes {
		return pace.Batches
	}

	return pace.BatchesFor(s.clock.countNodesLeft(step.Cost.Replaced))
}
