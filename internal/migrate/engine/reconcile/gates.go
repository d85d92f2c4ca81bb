package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// checkAction runs the checks after an action: its own, then API availability, then the operator's custom ones. It returns the result of the
// first that does not pass. Only an action's own checks say whether it has done its work.
func (d *driver) checkAction(ctx context.Context, s plan.Planned, a Action, m Moment) (failed *journal.GateResult, err error) {
	own := slices.DeleteFunc(slices.Clone(a.Gates), func(g Gate) bool { return g.NeedsAPI && d.isWithoutAPI() })
	failed, err = d.checkGates(ctx, s, a, own)
	if err != nil || ctx.Err() != nil {
		return nil, err
	}

	states := d.recorder(s, a.ID)
	replacesWithoutRoll := a.Replaces > 0 && a.Do != nil // a roll journals its terminations instead
	switch {
	case a.Manual:
		err = states.record(runstate.ManualStep, failed != nil)
	case s.ID.ChangesTemplates() != "":
		err = states.record(runstate.UpdateIncomplete, failed != nil)
	case s.ID.Replaces() == cluster.RoleControlPlane && replacesWithoutRoll:
		err = states.record(runstate.ControlPlaneDegraded, failed != nil)
	}

	if failed != nil || err != nil || d.isWithoutAPI() {
		return failed, err
	}

	return d.checkGates(ctx, s, a, append(d.availabilityGates(s), d.operatorGates(m)...))
}

// checkGates checks gates in order until one does not pass, and journals each
// verdict. It returns the result of that gate, or nil if all passed.
func (d *driver) checkGates(ctx context.Context, s plan.Planned, a Action, gates []Gate) (failed *journal.GateResult, err error) {
	for _, g := range gates {
		answer := d.withWaitLogging(g).Await(ctx)
		d.timekeeper.Awaiting(roll.Wait{Subject: gateSubject})

		if ctx.Err() != nil {
			return nil, nil // interrupted, which says nothing about the gate
		}

		if err := d.recordGate(s, a, answer); err != nil {
			return nil, err
		}
		if answer.Verdict != journal.Pass {
			return &answer, nil
		}
	}

	return nil, nil
}

// recordGate reports and journals the result of a gate.
func (d *driver) recordGate(s plan.Planned, a Action, answer journal.GateResult) error {
	d.Progress.Gate(a.Node, answer)

	e := journal.Entry{Kind: journal.Gate, Step: journal.StepKey(s), Action: a.ID, Result: string(answer.Verdict)}
	return d.appendEntry(e, journal.GateDetail{Name: answer.Name, Reason: answer.Reason, Took: answer.Took})
}

func describeFailedCheck(g *journal.GateResult) string {
	if g == nil {
		return ""
	}
	if g.Verdict == journal.Fail {
		return fmt.Sprintf("check %q failed: %s", g.Name, g.Reason)
	}

	return fmt.Sprintf("check %q could not be evaluated: %s", g.Name, g.Reason)
}

// stepGates returns the extra checks that Config.StepGates requires before a step; none in a rollback or an abort.
func (d *driver) stepGates(s plan.Planned) []Gate {
	if d.StepGates == nil || d.pos.Pass.Direction != journal.Forward {
		return nil
	}
	return d.StepGates(s)
}

// gateSubject is the subject of the wait for a gate. Gates are checked one at a time, except for [NodeGates].
const gateSubject = "check"

// withWaitLogging returns a gate that reports what it waits for. It logs that at most once a minute, and only if it has changed.
func (d *driver) withWaitLogging(g Gate) Gate {
	check, began, last, logged := g.Check, time.Now(), time.Now(), ""
	g.Check = func(ctx context.Context) (journal.Verdict, string) {
		verdict, reason := check(ctx)
		if verdict == journal.Pass {
			return verdict, reason
		}

		what := fmt.Sprintf("check %q: %s", g.Name, reason)
		if g.Within > 0 {
			d.timekeeper.Awaiting(roll.Wait{Subject: gateSubject, What: what, Since: began, Until: began.Add(g.Within)})
		}

		if reason != logged && time.Since(last) >= time.Minute {
			d.Progress.Output("waiting for " + what)
			last, logged = time.Now(), reason
		}

		return verdict, reason
	}

	return g
}
