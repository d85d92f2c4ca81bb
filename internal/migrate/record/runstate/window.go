package runstate

import (
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// This file says what fits before the time of --until. A run begins its work in units, after each of which the cluster can wait:
//
//   - A step that replaces no node is a unit, and so is one batch of workers, or one control-plane node.
//   - Workers that are launched together are one unit with their canaries and the soak, since extra instances run until its end.
//   - An update belongs to the replacement that follows it, since only that shows whether the new launch templates work.

const (
	// marginPercent is added to the estimate of a unit.
	marginPercent = 15
	// PauseTime is added for each step that replaces nodes. It allows for a slow boot, or for returning the nodes to service.
	PauseTime = time.Minute
	// shortestStep is assumed for a step of seconds.
	shortestStep = 30 * time.Second
)

func withMargin(d time.Duration) time.Duration { return d + d*marginPercent/100 }

// A Unit is what a run has to finish once it begins it.
type Unit struct {
	// What is a subject such as "step 3" or "the next batch of workers".
	What string
	// Needs is its estimate with a margin.
	Needs time.Duration
}

// Fits reports whether a unit that begins now ends before a time.
func (u Unit) Fits(now, until time.Time) bool { return now.Add(u.Needs).Before(until) }

// BackupUnit is the wait for a backup of etcd.
func BackupUnit() Unit { return Unit{"the wait for a backup of etcd", plan.BackupWait} }

// NextUnit returns the unit that the run is about to begin or to continue.
func (s Schedule) NextUnit() Unit {
	if len(s.Steps) == 0 {
		return Unit{}
	}

	return s.unitAt(0)
}

func (s Schedule) unitAt(i int) Unit {
	last := s.endOfUnit(i)

	var u Unit
	for n := i; n <= last; n++ {
		u.Needs += s.timeNeededBy(n, n < last)
	}

	step, pace := s.Steps[last], s.paces[last]
	what := fmt.Sprintf("step %d", step.Number)
	switch {
	case pace.Unbroken >= pace.Total()-pace.Lead:
	case step.ID.Replaces() == cluster.RoleControlPlane:
		what = "the next control-plane node"
	default:
		what = "the next batch of workers"
	}

	u.What = what
	if last > i {
		u.What = fmt.Sprintf("step %d, with what follows it up to the end of %s,", s.Steps[i].Number, what)
	}

	return u
}

// endOfUnit returns the index of the last step that a unit reaches into. A missing approval ends it, since the run waits there anyway.
func (s Schedule) endOfUnit(i int) int {
	id := s.Steps[i].ID
	leavesCanaries := id.IsCanary() && s.problem.LaunchesAnyTogether()
	if id.Updates() == "" && !leavesCanaries {
		return i
	}

	ahead := slices.IndexFunc(s.Steps[i+1:], func(step plan.Planned) bool { return step.ID.Replaces() != "" })
	if ahead < 0 || slices.Contains(s.awaitsApproval[i+1:i+ahead+2], true) {
		return i
	}

	return s.endOfUnit(i + 1 + ahead)
}

// timeNeededBy returns a step's part of a unit, with its margin. isWhole means that the unit has all its batches.
func (s Schedule) timeNeededBy(i int, isWhole bool) time.Duration {
	pace := s.paces[i]
	if s.Steps[i].ID.Replaces() == "" {
		return withMargin(max(pace.Total(), shortestStep))
	}

	batches := s.batchesLeft(i)
	needs := pace.Unbroken
	if isWhole {
		needs = time.Duration(batches) * pace.PerBatch
	}

	switch {
	case i > 0 || !s.isBegun:
		return withMargin(pace.Lead+needs) + PauseTime
	case batches == 0:
		return PauseTime
	case len(s.clock.began) == 0:
		return withMargin(needs) + PauseTime
	case pace.Together:
		return max(withMargin(needs)-s.clock.workedUntil(s.now), s.soakEnd.Sub(s.now), 0) + PauseTime
	}

	return withMargin(max(pace.PerBatch, s.clock.usualTime())) + PauseTime
}

// FormatUntil returns a value of --until in its own time zone, with the day unless that is within 24 hours.
func FormatUntil(until, now time.Time) string {
	if until.Sub(now).Abs() < 24*time.Hour {
		return until.Format("15:04 MST")
	}

	return until.Format("2006-01-02 15:04 MST")
}

// DescribeWindow returns the sentence of a dry run that says where a migration would pause; empty if until is zero.
func (s Schedule) DescribeWindow(until time.Time) string {
	if until.IsZero() || len(s.Steps) == 0 {
		return ""
	}

	where := s.forecastPause(until)
	if where == "" {
		where = "finish in time"
	}
	if slices.Contains(s.awaitsApproval, true) {
		where += ", if you approve at once"
	}

	return fmt.Sprintf("With --until %s, Muster would %s.", FormatUntil(until, s.now), where)
}

// forecastPause follows the estimates to the first unit that does not fit. It returns "" if all do.
func (s Schedule) forecastPause(until time.Time) string {
	at := s.now
	for i, step := range s.Steps {
		name := fmt.Sprintf("step %d (%s)", step.Number, step.ID)
		isBegun := i == 0 && s.isBegun

		switch {
		case s.unitAt(i).Fits(at, until):
		case isBegun:
			return "stay paused in " + name
		default:
			return "pause before " + name
		}

		left, _ := s.estimateStep(i)
		at = at.Add(left)

		pace, batches := s.paces[i], s.batchesLeft(i)
		batch := Unit{Needs: withMargin(pace.PerBatch) + PauseTime}
		for n := batches - 1; n > 0 && pace.Unbroken < pace.Total()-pace.Lead; n-- {
			if rest := time.Duration(n) * pace.PerBatch; !batch.Fits(at.Add(-rest), until) {
				return fmt.Sprintf("pause in %s, with about %s of it left", name, humanize.Minutes(roundToMinutes(rest)))
			}
		}

		if s.problem.AwaitsBackup(step) && !BackupUnit().Fits(at, until) {
			return "pause in " + name + ", before " + BackupUnit().What
		}
	}

	return ""
}
