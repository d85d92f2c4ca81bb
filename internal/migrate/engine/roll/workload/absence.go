package workload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// gathering is how long the roll goes on after the first workload has failed, so that one stop names all that will.
const gathering = 90 * time.Second

// listAbsences turns the reports into what the roll is told, and decides whether it has to stop.
func (d *decider) listAbsences() {
	hasFailed, isDown, isUndecided := false, false, false
	workloads := slices.SortedFunc(maps.Keys(d.waits), compareRefs)
	for _, workload := range workloads {
		a := d.absenceOf(workload, d.waits[workload])
		d.out.absences = append(d.out.absences, a)
		d.noteHoldUps(workload, d.waits[workload])

		hasFailed = hasFailed || a.Lasting
		isDown = isDown || a.Lasting && a.LacksPods
		isUndecided = isUndecided || !a.Lasting && slices.ContainsFunc(d.waits[workload], judgedWait.mayFail)
	}

	if !hasFailed {
		d.ledger.FailedAt = time.Time{}
		return
	}
	d.ledger.FailedAt = cmp.Or(d.ledger.FailedAt, d.now)

	// Evicted pods are put back only after the stop, so for them it comes at once.
	mayGather := isUndecided && !isDown && !d.seen.stopping && d.now.Sub(d.ledger.FailedAt) < gathering
	for n, a := range d.out.absences {
		// The stop also names the workloads that are about to fail, but none that has only just stumbled.
		worst := d.worst(d.waits[workloads[n]])
		isAboutToFail := worst.isBlamed() && worst.troubledFor >= briefPatience
		d.out.absences[n].Lasting = !mayGather && (a.Lasting || isAboutToFail)
	}
}

// mayFail reports whether the answer about a successor or a trial is still open.
func (r judgedWait) mayFail() bool {
	return r.stuck || r.move == nil || r.move.State == released || r.move.State == trying
}

// isBlamed reports whether a trouble is the workload's own, as far as anyone can tell.
func (r judgedWait) isBlamed() bool { return r.stuck && !r.causedElsewhere }

// worst returns the report that says most about a workload.
func (d *decider) worst(reports []judgedWait) judgedWait {
	rank := func(r judgedWait) int {
		switch {
		case r.lasting:
			return 4
		case r.stuck:
			return 3
		case r.move == nil || r.move.State.isMissing():
			return 2
		case r.move.State != waiting:
			return 1
		}
		return 0
	}

	return slices.MaxFunc(reports, func(a, b judgedWait) int { return cmp.Compare(rank(a), rank(b)) })
}

func (d *decider) absenceOf(workload health.Ref, reports []judgedWait) roll.Absence {
	worst := d.worst(reports)
	a := roll.Absence{
		IgnorePod: cmp.Or(worst.answer, workload.Pattern()), IgnoreUsers: worst.users,
		Why: worst.reason, Advice: d.adviceFor(worst), Command: worst.command,
		Stuck: worst.stuck, Lasting: worst.lasting, IsFinal: worst.isFinal, Overdue: worst.overdue,
	}

	missing, isDown := 0, false
	for _, r := range reports {
		a.Keeps = append(a.Keeps, r.keeps...)
		if !r.until.IsZero() && (a.Until.IsZero() || r.until.Before(a.Until)) {
			a.Until = r.until
		}

		isAwaitingWork := r.soaks || r.move != nil && (r.move.State == finishing || r.move.State == nodeless)
		a.ChangesSoon = a.ChangesSoon || !r.stuck && !isAwaitingWork

		if r.move != nil && r.move.State.isMissing() {
			a.Left, a.LacksPods = append(a.Left, r.move.Node), true
			isDown = isDown || r.isBlamed()
			if !r.move.Standby && r.move.State != backOnOldNode {
				missing++
			}
		}
	}

	// Successors that are ready beside their released predecessors are no gain.
	e := cmp.Or(d.entries[workload], &entry{Workload: workload})
	a.Ready = d.count(e).ready
	a.Wanted = max(e.UpWithoutMoves, d.count(e).working, min(a.Ready, 1), missing)
	if worst.lacking > 0 {
		a.Wanted = max(a.Wanted, a.Ready+worst.lacking)
	}
	a.Ready = min(a.Ready, a.Wanted)

	a.Failure = roll.Failure{Subject: workload.String(), Reason: fmt.Sprintf("has %d of %d pods ready: %s", a.Ready, a.Wanted, a.Why)}
	switch {
	case a.Wanted > 0:
	case worst.isFinal:
		a.Reason = "cannot move: " + a.Why
	default:
		a.Reason = "is being checked: " + a.Why
	}
	if isDown && a.Ready == 0 && (worst.move == nil || !worst.move.RunsOnce) {
		a.IsDown = true
	}

	return a
}

// adviceFor says what the operator can do about a report.
func (d *decider) adviceFor(r judgedWait) string {
	const fixPull = "Push the image again, or fix the image's name or the pull secret."

	t := r.trouble
	hasLeftOldNode := r.move != nil && r.move.State.isMissing() && d.seen.nodes[r.move.Node].old
	switch {
	case r.advice != "":
		return r.advice
	case t.byRateLimit:
		return "Continue when the registry allows pulls again. To raise its limit, give the pod a pull secret, or use a mirror of the registry."
	case t.byPull && hasLeftOldNode && r.pod.pullsAlways:
		return fixPull + " Node " + r.move.Node + " may have the last copy of the image, which a pod can use only with " +
			"imagePullPolicy: IfNotPresent. If you ignore the workload, that copy is lost."
	case t.byPull:
		return fixPull
	case t.kind == unschedulable:
		return "Add capacity, or give the instance group the labels or the zone that the pod needs."
	case t.kind == crashing, t.kind == hung:
		return "Find out from the pod's last words, or from its logs, what it lacks on a new node."
	case t.kind == refused && r.pod == nil:
		return "Create what is missing, or change the pod or the policy that refuses it."
	case t.kind == refused:
		return "Create what the pod names, or give the instance group what the pod needs of its node."
	}

	return "Find out why the pod is not ready. If it is only slow, pass a longer --drain-timeout."
}

// noteHoldUps finds the drains that may be waiting for a workload's progress. That has a deadline of its own, so the time does not count
// against theirs. A budget that refuses an eviction for good is no progress.
func (d *decider) noteHoldUps(workload health.Ref, reports []judgedWait) {
	isProgressing := false
	for _, r := range reports {
		awaitsOtherDrain := r.move != nil && r.move.State == replaced && !d.draining[r.move.Node] && d.now.Sub(r.move.Entered) < d.rules.Timeout
		hasDeadline := !r.until.IsZero() || r.causedElsewhere || awaitsOtherDrain
		awaitsNode := r.move != nil && r.move.State == nodeless
		if !hasDeadline || awaitsNode {
			continue
		}

		isProgressing = true
		for _, node := range r.keeps {
			d.out.heldUp[node] = true
		}
	}

	for _, p := range d.seen.byWorkload[workload] {
		if isProgressing && p.live && d.asked[p.podID] {
			d.out.heldUp[p.node] = true
		}
	}
}
