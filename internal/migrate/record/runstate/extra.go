package runstate

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// An old worker that is detached from its group runs beside its successor until it is terminated, or until a rollback attaches it again. It
// outlasts the step that has detached it, the process, and an abort.

// trackDetached updates p.Detached with an entry that is about to be applied.
func (p *Position) trackDetached(f plan.File, e journal.Entry) error {
	step := p.StepInProgress()
	if step.Replaces() != cluster.RoleNode {
		return nil
	}

	switch {
	case e.Kind == journal.Intent && p.Pass.Direction == journal.Forward:
		var d journal.IntentDetail
		err := e.Decode(&d)
		if d.Node != "" && !d.Manual && detachesSeveral(f.Problem, d.Group) {
			p.addDetached(d.Node)
		}
		return err

	case e.Kind == journal.Note && e.Result == ResultTerminating:
		var d journal.NoteDetail
		err := e.Decode(&d)
		p.removeDetached(d.Instance)
		return err

	case e.Kind == journal.Outcome && e.Action == RollID:
		var d journal.OutcomeDetail
		err := e.Decode(&d)
		p.applyCleanup(d.Cleanup)
		return err

	case e.Kind == journal.Outcome && e.Action == "" && e.Result == ResultDone && step.ReplacesAll(cluster.RoleNode):
		p.Detached = nil
	}

	return nil
}

// detachesSeveral reports whether a group's replacements count as detached from their beginning. In other groups, only a cleanup tells.
func detachesSeveral(p plan.Problem, group string) bool {
	return p.Via != plan.Lab && slices.ContainsFunc(p.Groups, func(g plan.Group) bool {
		return g.Name == group && (g.RollingUpdate.Together || g.RollingUpdate.Surge > 1)
	})
}

func (p *Position) addDetached(ids ...string) {
	for _, id := range ids {
		if !slices.Contains(p.Detached, id) {
			p.Detached = append(slices.Clip(p.Detached), id)
		}
	}
}

// removeDetached takes note of a termination. In a rollback, a detached old worker takes the place of the terminated one.
func (p *Position) removeDetached(id string) {
	isReplaced := p.hasOpenReplacement(func(a OpenAction) bool { return a.Node == id })

	if at := slices.Index(p.Detached, id); at >= 0 {
		p.Detached = slices.Concat(p.Detached[:at], p.Detached[at+1:])
	} else if p.Pass.Direction == journal.Back && isReplaced && len(p.Detached) > 0 {
		p.Detached = p.Detached[1:] // the journal does not say which, and only their number is shown
	}
}

// applyCleanup takes note of what the cleanup of a roll has found. That of a rollback lists only the instances that the rollback has detached.
func (p *Position) applyCleanup(c *journal.Cleanup) {
	if c == nil {
		return
	}

	if p.Pass.Direction == journal.Forward {
		p.Detached = nil
	}
	p.addDetached(c.Detached...)
}

// ExtraInstances returns how many old workers run beside their successors. While a roll is in progress, and after its process was killed,
// that is an estimate.
func (p *Position) ExtraInstances() int { return len(p.Detached) }

// describeExtraInstances returns "3 extra instances run". isKnown is false for an upper bound.
func describeExtraInstances(n int, isKnown bool) string {
	switch {
	case n == 1 && isKnown:
		return "1 extra instance runs"
	case n == 1:
		return "1 extra instance may run"
	case isKnown:
		return humanize.Thousands(n) + " extra instances run"
	}

	return "Up to " + humanize.Thousands(n) + " extra instances run"
}

// DescribeExtraAfterAbort returns the sentences about the extra instances that an aborted run has left; empty if there are none.
func DescribeExtraAfterAbort(n int) string {
	if n == 0 {
		return ""
	}

	return describeExtraInstances(n, true) + " until you roll back or migrate again. An abort terminates no old worker that is detached from its instance group."
}
