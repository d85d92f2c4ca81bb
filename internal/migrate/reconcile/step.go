package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/report"
)

const yes = cloud.Yes

// runLeg carries out the rest of the leg.
func (d *driver) runLeg(ctx context.Context) (Result, error) {
	for {
		s, ok := d.next()
		if !ok {
			break
		}
		if err := d.runStep(ctx, s); err != nil {
			return resultOf(err)
		}
	}
	switch d.at.leg.Direction {
	case report.Back:
		return Result{Ended: EndedReturned}, nil
	case report.Abort:
		return Result{Ended: EndedAborted}, nil
	default:
		return Result{Ended: EndedDone}, nil
	}
}

// runStep carries out one step.
func (d *driver) runStep(ctx context.Context, s plan.Planned) error {
	if err := d.checkControl(ctx, s); err != nil {
		return err
	}
	d.Progress.Step(s)
	if err := d.lookFor(ctx, d.readTimeout(s, false)); err != nil {
		return stopBlind(ctx, err)
	}
	if !d.at.begun {
		if err := d.beginStep(ctx, s); err != nil {
			return err
		}
	}
	looked := make(map[string]bool) // actions without Do whose gates have passed
	rounds := make(map[string]int)
	for {
		if changed := d.Plan.Problem.ChangedByOthers(s.ID, d.at.facts, d.world.Facts); len(changed) > 0 {
			return stop{Ended: EndedStopped, Why: "somebody else changed the cluster in the middle of the step", Changed: changed}
		}
		a, ok, err := d.nextAction(ctx, s, looked, d.readTimeout(s, len(rounds) > 0))
		switch {
		case err != nil:
			return stopBlind(ctx, err)
		case !ok:
			return d.finishStep(s)
		}
		if rounds[a.ID]++; rounds[a.ID] > maxRounds {
			return stopf("%s was done %d times and is not done", a.What, maxRounds)
		}
		if err := d.checkControl(ctx, s); err != nil {
			return err
		}
		if err := d.perform(ctx, s, a); err != nil {
			return err
		}
		looked[a.ID] = a.Do == nil
		if err := d.lookFor(ctx, d.readTimeout(s, true)); err != nil {
			return stopBlind(ctx, err)
		}
	}
}

// maxRounds bounds how often a run repeats one action of a step, which something
// else may keep undoing.
const maxRounds = 3

// nextAction asks the executor what is left of a step. It does so after each action,
// because the cluster changes: the autoscaler adds a node, a node dies. Actions that
// were begun and are no longer left come first, so that their gates are checked.
func (d *driver) nextAction(ctx context.Context, s plan.Planned, looked map[string]bool, timeout time.Duration) (Action, bool, error) {
	left, err := retryFor(ctx, timeout, func(ctx context.Context) ([]Action, error) { return d.actions(ctx, s) })
	if err != nil {
		return Action{}, false, fmt.Errorf("lay out step %d, %s: %w", s.Number, s.ID, err)
	}
	for _, a := range left {
		if a.Do != nil || !looked[a.ID] {
			return a, true, nil
		}
	}
	return Action{}, false, nil
}

// actions returns a step's actions that were begun and are no longer left, and then
// those that are left.
func (d *driver) actions(ctx context.Context, s plan.Planned) ([]Action, error) {
	left, err := d.Executor.Actions(ctx, s)
	if err != nil {
		return nil, err
	}
	unverified, err := d.unverified(ctx, s, left)
	return append(unverified, left...), err
}

// unverified returns the step's actions that were begun and are no longer left to do,
// but whose gates have not passed.
func (d *driver) unverified(ctx context.Context, s plan.Planned, left []Action) ([]Action, error) {
	var begun []UnverifiedAction
	for _, e := range d.at.open {
		if slices.ContainsFunc(left, func(a Action) bool { return a.ID == e.Action }) {
			continue
		}
		b := UnverifiedAction{ID: e.Action}
		if err := detail(e, &b.Intent); err != nil {
			return nil, err
		}
		begun = append(begun, b)
	}
	if v, ok := d.Executor.(Verifier); ok && len(begun) > 0 {
		return v.Verify(ctx, s, begun)
	}
	unverified := make([]Action, 0, len(begun))
	for _, b := range begun {
		unverified = append(unverified, Action{ID: b.ID, What: b.What, Group: b.Group, Node: b.Node, Canary: b.Canary, Replaces: b.Replaces})
	}
	return unverified, nil
}

// beginStep checks that a step may begin, and journals that it does.
func (d *driver) beginStep(ctx context.Context, s plan.Planned) error {
	if changed := plan.Changed(d.at.facts, d.world.Facts); len(changed) > 0 {
		return stop{Ended: EndedStopped, Why: "the cluster is not what the step before left", Changed: changed}
	}
	gates, err := d.needs(s)
	if err != nil {
		return err
	}
	if d.StepGates != nil && d.at.leg.Direction == report.Forward {
		gates = append(gates, d.StepGates(s)...)
	}
	switch failure, err := d.checkGates(ctx, s, Action{}, append(gates, d.Gates...)); {
	case err != nil:
		return err
	case failure != "":
		return stopf("%s", failure)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	if err := d.recheckApproval(ctx, s); err != nil {
		return err
	}
	if expected := d.downtime(s); !expected.IsZero() {
		d.Progress.Note("API downtime: " + expected.Description)
	}
	return d.write(journal.Entry{Kind: journal.Intent, Step: report.StepKey(s)}, report.Intent{What: s.Title})
}

// needWithin is how long a need may take to hold, such as until a control-plane node
// is back.
const needWithin = 5 * time.Minute

// needs returns the plan's conditions for a step as gates. Each first check uses the
// current observation; later ones look again.
func (d *driver) needs(s plan.Planned) ([]Gate, error) {
	states, err := d.states()
	if err != nil {
		return nil, err
	}
	needs, err := d.Plan.Problem.Needs(s.ID, states)
	if err != nil {
		return nil, err
	}
	gates := make([]Gate, len(needs))
	for i, n := range needs {
		fresh := true
		gates[i] = Gate{Name: n.Says, Within: needWithin, Every: retryInterval, Check: func(ctx context.Context) (report.Verdict, string) {
			if !fresh {
				if err := d.look(ctx); err != nil {
					return report.Unknown, err.Error()
				}
			}
			fresh = false
			return d.need(s, i)
		}}
	}
	return gates, nil
}

// need evaluates one need of a step against the last observation.
func (d *driver) need(s plan.Planned, i int) (report.Verdict, string) {
	states, err := d.states()
	if err != nil {
		return report.Unknown, err.Error()
	}
	needs, err := d.Plan.Problem.Needs(s.ID, states)
	if err != nil || i >= len(needs) {
		return report.Unknown, fmt.Sprint(err)
	}
	seen := make([]string, len(states))
	for i, s := range states {
		seen[i] = s.String()
	}
	return verdicts[needs[i].Holds], strings.Join(seen, ", or ")
}

var verdicts = map[cloud.Answer]report.Verdict{cloud.Yes: report.Pass, cloud.No: report.Fail, cloud.Unknown: report.Unknown}

// finishStep journals that a step is done, and the facts observed then.
func (d *driver) finishStep(s plan.Planned) error {
	o := report.Outcome{Facts: d.world.Facts}
	if d.at.nodes != nil && d.world.Nodes != nil {
		o.Gone, o.Born = difference(d.at.nodes, d.world.Nodes), difference(d.world.Nodes, d.at.nodes)
	}
	return d.write(journal.Entry{Kind: journal.Outcome, Step: report.StepKey(s), Result: resultDone}, o)
}

// perform carries out one action and checks its gates. Where it does not succeed,
// the action's Abort runs, after an interruption too, but not after the
// loss of the lock.
func (d *driver) perform(ctx context.Context, s plan.Planned, a Action) error {
	e := journal.Entry{Step: report.StepKey(s), Action: a.ID}
	e.Kind = journal.Intent
	err := d.write(e, report.Intent{What: a.What, Group: a.Group, Node: a.Node, Canary: a.Canary, Replaces: a.Replaces})
	if err != nil {
		return err
	}
	d.Progress.Acting(a)
	output := &outputLog{progress: d.Progress}
	var out report.Outcome
	failure := ""
	if failed := d.do(ctx, a, output); failed != nil {
		out.Error = failed.Error()
		failure = out.Error
	} else {
		failure, err = d.checkGates(ctx, s, a, d.gatesOf(s, a))
	}
	turn := Result{} // set while it is a person's turn
	if a.Person && failure != "" && err == nil {
		if turn, err = resultOf(d.awaitPerson(ctx, s, a, failure)); turn.Ended == "" && err == nil {
			failure, err = d.checkGates(ctx, s, a, d.gatesOf(s, a))
		}
	}
	if cause := context.Cause(d.alive); cause != nil {
		return cause
	}
	e.Kind, e.Result = journal.Outcome, resultDone
	if failure != "" || err != nil || ctx.Err() != nil {
		e.Result = cmp.Or(turn.Ended, EndedStopped)
		if ctx.Err() != nil {
			e.Result, failure = EndedInterrupted, "interrupted"
		}
		out.Evidence = d.abort(a)
	}
	out.Said, out.Availability = output.lines(), d.meter.Take()
	if turn.Ended == "" {
		d.Progress.Outcome(a, failure)
	}
	switch err = errors.Join(err, d.write(e, out)); {
	case err != nil:
		return err
	case turn.Ended != "" && ctx.Err() == nil:
		return stop(turn)
	case failure != "":
		return stopf("%s", withEvidence(a, failure, out))
	}
	return context.Cause(ctx)
}

// withEvidence says why an action did not succeed, and what its Abort found.
func withEvidence(a Action, failure string, out report.Outcome) string {
	if failure == out.Error {
		failure = a.What + ": " + failure
	}
	switch {
	case strings.Contains(out.Evidence, "\n"):
		return failure + "\n" + out.Evidence
	case out.Evidence != "":
		return failure + "; " + out.Evidence
	}
	return failure
}

// do runs an action's Do within its limit.
func (d *driver) do(ctx context.Context, a Action, output *outputLog) error {
	if a.Do == nil {
		return nil
	}
	limit := a.Limit
	if limit <= 0 {
		limit = DefaultLimit
	}
	doing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := a.Do(doing, output.say)
	if err != nil && doing.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("not done after %v: %w", limit, err)
	}
	return err
}

// abort runs an action's Abort and returns its evidence.
func (d *driver) abort(a Action) string {
	if a.Abort == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(d.alive, cleanupTimeout)
	defer cancel()
	evidence, err := a.Abort(ctx)
	if err != nil {
		return strings.TrimPrefix(fmt.Sprintf("%s; tidying up did not succeed: %v", evidence, err), "; ")
	}
	return evidence
}
