package workload

import (
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// The operator may have checks that prepare a node, such as by switching a database over. The roll begins a drain only when they have
// passed. This file holds back the pods that would move before that.

// NodeChecks are the operator's checks of the nodes whose pods are about to move.
type NodeChecks interface {
	// Verdicts reports for each node with a recent verdict whether it has passed.
	Verdicts() map[string]bool
	// Begin starts to check a node, unless that is under way. It does not block.
	Begin(node string)
	// PodsAreMoving is called at each observation in which a move is under way that has a deadline of its own.
	PodsAreMoving()
}

// applyVerdicts adds those of the [NodeChecks] to an observation.
func (w *Watch) applyVerdicts(o *observation, s roll.Snapshot) {
	if w.Checks == nil {
		return
	}

	o.verdicts = w.Checks.Verdicts()
	o.next = slices.DeleteFunc(o.next, o.hasFailedChecks)

	// The check of a database's primary may be waiting for a replica on a new node, which only a pilot can bring. So pilots then move as in a
	// roll that soaks, also beside a canary.
	hasFailure := slices.Contains(slices.Collect(maps.Values(o.verdicts)), false)
	if hasFailure && w.Controls != nil {
		rules, controls := w.Rules, w.Controls()
		rules.Canary, controls.Soak = false, time.Minute

		var soaking observation
		soaking.applyControls(rules, controls, s)
		o.mayPilot = soaking.mayPilot
	}
}

// informChecks tells the [NodeChecks] of a decision.
func (w *Watch) informChecks(d decision) {
	if w.Checks == nil {
		return
	}

	for _, node := range slices.Sorted(maps.Keys(d.unchecked)) {
		w.Checks.Begin(node)
	}

	hasDeadline := func(a roll.Absence) bool { return !a.Until.IsZero() }
	if slices.ContainsFunc(d.absences, hasDeadline) {
		w.Checks.PodsAreMoving()
	}
}

// mayLeave reports whether the operator's checks let a pod of a node be released or evicted. It asks for them if they have no verdict.
func (d *decider) mayLeave(node string) bool {
	if d.seen.verdicts == nil || !d.seen.nodes[node].old || d.draining[node] {
		return true
	}

	hasPassed, isKnown := d.seen.verdicts[node]
	if !isKnown {
		d.out.unchecked[node] = true
	}

	return hasPassed
}

// hasFailedChecks reports whether the operator's checks have refused a node just now.
func (o *observation) hasFailedChecks(node string) bool {
	hasPassed, isKnown := o.verdicts[node]
	return isKnown && !hasPassed
}
