package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Position is a run's progress, derived from its plan and journal.
type Position struct {
	Pass Pass // number 0 before the first

	// Begun reports whether step Pass.Done has started.
	Begun bool
	// Open are that step's actions without a successful outcome, in order.
	Open []journal.Entry
	// replacements has the latest intent of each action that replaces a node, by its ID.
	replacements map[string]OpenAction
	// Facts are those observed when the last step ended, the pass began, or the plan was made, whichever was last.
	Facts []plan.Fact
	// Nodes are the machines that were running then; nil if none were observed.
	Nodes []journal.Machine
	// Original holds the IDs of the machines that ran when the first pass began; nil if none were observed.
	Original map[string]bool
	// BeforeUpdate holds the IDs of the machines that ran when the run first updated their launch templates.
	BeforeUpdate map[string]bool
	// LeftRunning are the machines that an unfinished roll has left, until the run goes on; nil if they were not observed.
	LeftRunning []journal.Machine
	// FailedBefore holds the subjects of what failed validation then.
	FailedBefore map[string]bool
	// Terminating holds the IDs of the instances whose termination was journaled since the last step ended.
	Terminating map[string]bool
	// Worked holds the IDs of the control-plane instances that were available when a replacement finished.
	Worked map[string]bool
	// LastTerminated has only the control-plane instance that an unfinished replacement has terminated, and when.
	LastTerminated journal.Outage
	// Outage is set while the API is down, as far as the run knows.
	Outage *journal.Outage
	// SuccessorInDoubt is true from the start of a rollback that follows an unfinished termination of a control-plane node, until it
	// has replaced one. A successor without etcd passes the load balancer's health check at times, and then fails its share of requests.
	SuccessorInDoubt bool
	// States are those that the cluster is in, except [APIDown] and [Stable].
	States map[ClusterState]Origin
	// RecordsStates is that of the last start; see [journal.BegunDetail].
	RecordsStates bool
	// Completed are the IDs of the completed steps of all passes.
	Completed []plan.StepID
	// Reached is the last step of the plan that was begun and not undone; 0 if none.
	Reached int
	// Temporary are the steps whose temporary changes may be in place, oldest first.
	Temporary []plan.Planned
	// Ended and Why are the last entry's result and reason, if it ended a run.
	Ended, Why string

	// Detached has the IDs of the workers that run outside their groups; see [Position.ExtraInstances].
	Detached []string
	// DetachedBefore is what that was when p.Nodes were observed.
	DetachedBefore []string

	clock stepClock
	// drivesTerraform is true if the last start had [TerraformFlag].
	drivesTerraform bool
}

// Replay computes a run's progress (current step, unfinished actions) from its plan and journal. It is pure, and the
// only function that decides what comes next. An error means that the journal does not belong to the plan.
func Replay(f plan.File, entries []journal.Entry) (Position, error) {
	p := Position{Facts: f.Observed, States: map[ClusterState]Origin{}}
	for _, e := range entries {
		if err := p.Apply(f, e); err != nil {
			return p, err
		}
	}
	return p, nil
}

// Apply updates the run's progress with one journal entry. It fails if the entry does not fit the plan f.
func (p *Position) Apply(f plan.File, e journal.Entry) error {
	if err := p.trackStates(f, e); err != nil {
		return err
	}
	if err := p.trackDetached(f, e); err != nil {
		return err
	}
	p.trackTime(e)
	p.Ended, p.Why = "", ""
	wholeStep := e.Action == ""
	switch {
	case e.Kind == journal.Begun:
		return p.applyBegun(f, e)
	case e.Kind == journal.Ended:
		var d journal.EndedDetail
		err := e.Decode(&d)
		p.Ended, p.Why = e.Result, d.Why
		return err
	case wholeStep && e.Kind == journal.Intent:
		if err := p.checkNextStep(e); err != nil {
			return err
		}
		p.Begun, p.Open = true, nil
		p.recordStepStarted(f, p.Pass.Steps[p.Pass.Done])
	case wholeStep && e.Kind == journal.Outcome && e.Result == ResultDone:
		if err := p.checkNextStep(e); err != nil {
			return err
		}
		return p.finishStep(e)
	case e.Kind == journal.Intent:
		p.closeAction(e.Action)
		p.Open, p.LeftRunning = append(p.Open, e), nil
		p.noteIntent(e)
	case e.Kind == journal.Outcome && e.Result == ResultDone && e.Action == RollID:
		p.Open, p.Outage, p.SuccessorInDoubt = nil, nil, false // with the replacements that it found it did not need
	case e.Kind == journal.Outcome && e.Result == ResultDone:
		return p.finishAction(e)
	case e.Kind == journal.Outcome && e.Action == RollID:
		return p.recordLeftRunning(e)
	case e.Kind == journal.Note:
		return p.applyNote(f, e)
	}
	return nil
}

// finishAction records that an action has succeeded.
func (p *Position) finishAction(e journal.Entry) error {
	var d journal.OutcomeDetail
	err := e.Decode(&d)
	for _, id := range d.Working {
		p.Worked = addToSet(p.Worked, id)
	}
	if p.hasOpenReplacement(func(a OpenAction) bool { return a.ID == e.Action }) {
		p.LastTerminated, p.Outage, p.SuccessorInDoubt = journal.Outage{}, nil, false
	}
	p.closeAction(e.Action)
	return err
}

// applyNote records a termination, or what is known of an outage. One begins with the termination of the only control-plane node.
func (p *Position) applyNote(f plan.File, e journal.Entry) error {
	switch e.Result {
	case ResultTerminating:
		var d journal.NoteDetail
		err := e.Decode(&d)
		p.Terminating = addToSet(p.Terminating, d.Instance)
		if step := p.StepInProgress(); step.Replaces() == cluster.RoleControlPlane && p.Outage == nil {
			p.LastTerminated = journal.Outage{Terminated: d.Instance, TerminatedAt: e.Time}
			if announced := f.Problem.Downtime(step); announced.Cause == plan.SingleControlPlaneNode {
				p.Outage = new(p.LastTerminated)
				p.Outage.Since, p.Outage.Expected = e.Time, e.Time.Add(time.Duration(announced.Minutes)*time.Minute)
			}
		}
		return err
	case ResultAPIDown:
		var d journal.OutageDetail
		err := e.Decode(&d)
		outage := *cmp.Or(p.Outage, &p.LastTerminated)
		outage.Since, outage.Expected = cmp.Or(outage.Since, e.Time), cmp.Or(outage.Expected, e.Time)
		outage.Observe(d.Successors, e.Time)
		p.Outage = &outage
		return err
	case ResultAPIUp:
		p.Outage, p.LastTerminated = nil, journal.Outage{}
	}
	return nil
}

// OpenAction is an action that was begun, and has no successful outcome.
type OpenAction struct {
	ID string
	journal.IntentDetail
}

// CanaryPrefix begins the ID of an action that launches the canary of a group, and leaves the old node to the next step.
const CanaryPrefix = "successor/"

// IsCanaryLaunch reports whether an action's ID has the [CanaryPrefix].
func IsCanaryLaunch(id string) bool { return strings.HasPrefix(id, CanaryPrefix) }

// OpenReplacements returns the open actions that replace a node, or have detached one for that.
func (p *Position) OpenReplacements() (all []OpenAction) {
	for _, e := range p.Open {
		if a, isReplacement := p.replacements[e.Action]; isReplacement {
			all = append(all, a)
		}
	}
	return all
}

func (p *Position) hasOpenReplacement(matches func(OpenAction) bool) bool {
	return slices.ContainsFunc(p.Open, func(e journal.Entry) bool {
		a, isReplacement := p.replacements[e.Action]
		return isReplacement && matches(a)
	})
}

// noteIntent decodes an intent once, since a replay asks for the open replacements at each of their entries.
func (p *Position) noteIntent(e journal.Entry) {
	if p.replacements == nil {
		p.replacements = map[string]OpenAction{}
	}
	delete(p.replacements, e.Action)

	var i journal.IntentDetail
	if e.Decode(&i) == nil && i.Node != "" && (i.Replaces > 0 || IsCanaryLaunch(e.Action)) {
		p.replacements[e.Action] = OpenAction{e.Action, i}
	}
}

func addToSet(set map[string]bool, key string) map[string]bool {
	if set == nil {
		set = map[string]bool{}
	}
	set[key] = true
	return set
}

// closeAction removes the action with this ID from the current step's list of started but unfinished actions.
func (p *Position) closeAction(action string) {
	p.Open = slices.DeleteFunc(slices.Clone(p.Open), func(e journal.Entry) bool { return e.Action == action })
}

// applyBegun updates the run's progress with the journal entry that starts or resumes a migration, rollback or abort.
func (p *Position) applyBegun(f plan.File, e journal.Entry) error {
	var d journal.BegunDetail
	if err := e.Decode(&d); err != nil {
		return err
	}
	p.RecordsStates = d.RecordsStates
	switch {
	case d.Plan != f.ID:
		return fmt.Errorf("entry %d belongs to plan %.12s, not to plan %.12s", e.Seq, d.Plan, f.ID)
	case d.Pass == p.Pass.Number && d.Pass > 0:
		return nil // the pass is resumed
	case d.Pass != p.Pass.Number+1:
		return fmt.Errorf("entry %d has pass %d, which cannot follow pass %d", e.Seq, d.Pass, p.Pass.Number)
	case d.After < 0 || d.After > len(f.Steps):
		return fmt.Errorf("entry %d names step %d, but the plan has %d steps", e.Seq, d.After, len(f.Steps))
	}
	p.SuccessorInDoubt = d.Direction == journal.Back && p.StepInProgress().Replaces() == cluster.RoleControlPlane && p.LastTerminated.Terminated != ""
	p.Pass = NewPass(f, d)
	p.Begun, p.Open = false, nil
	if d.Facts != nil {
		p.Facts = d.Facts
	}
	if d.Nodes != nil {
		p.Nodes, p.LeftRunning, p.DetachedBefore = d.Nodes, nil, p.Detached
	}
	if d.Pass == 1 {
		for _, m := range d.Nodes {
			p.Original = addToSet(p.Original, m.Name)
		}
		for _, f := range d.Failing {
			p.FailedBefore = addToSet(p.FailedBefore, f.Subject)
		}
	}
	p.updateReached()
	return nil
}

// NewPass returns the migration, rollback or abort that a journal entry begins.
func NewPass(f plan.File, d journal.BegunDetail) Pass {
	steps := d.Steps
	if d.Direction == journal.Forward {
		steps = f.StepsToRun()[d.After:]
	}
	if len(steps) > 0 && (d.Direction == journal.Forward || d.Direction == journal.Back && d.After == 0) {
		steps = slices.Clone(steps)
		steps[len(steps)-1].Last = true
	}
	return Pass{Number: d.Pass, Direction: d.Direction, After: d.After, Steps: steps}
}

// checkNextStep checks that an entry is about the next step.
func (p *Position) checkNextStep(e journal.Entry) error {
	if p.Pass.Done >= len(p.Pass.Steps) {
		return fmt.Errorf("entry %d is about step %q, but all steps were done by then", e.Seq, e.Step)
	}
	if want := journal.StepKey(p.Pass.Steps[p.Pass.Done]); e.Step != want {
		return fmt.Errorf("entry %d is about step %q, but the next step was %q", e.Seq, e.Step, want)
	}
	return nil
}

func (p *Position) recordStepStarted(f plan.File, s plan.Planned) {
	if p.Pass.Direction == journal.Forward {
		p.Reached = s.Number
		p.rememberNodesBeforeUpdate(f, s)
	}
	if s.Temporary && !slices.ContainsFunc(p.Temporary, func(b plan.Planned) bool { return b.ID == s.ID }) {
		p.Temporary = append(p.Temporary, s)
	}
}

// finishStep marks the current step as done, and takes over the observations and node changes in its journal entry.
func (p *Position) finishStep(e journal.Entry) error {
	var d journal.OutcomeDetail
	if err := e.Decode(&d); err != nil {
		return err
	}
	s := p.Pass.Steps[p.Pass.Done]
	p.Facts = d.Facts
	if p.Nodes != nil {
		p.Nodes = append(Difference(p.Nodes, d.Terminated), d.Launched...)
	}
	for id := range p.Terminating { // some clouds use an ID again
		delete(p.Original, id)
		delete(p.BeforeUpdate, id)
	}
	p.Begun, p.Open, p.Terminating, p.LeftRunning = false, nil, nil, nil
	p.Completed, p.DetachedBefore = append(p.Completed, s.ID), p.Detached
	p.Pass.Done++
	p.endStatesOfStep(e.Step)
	p.Temporary = slices.DeleteFunc(slices.Clone(p.Temporary), func(b plan.Planned) bool { return b.IsEndedBy(s.ID) })
	p.updateReached()
	return nil
}

// Difference returns the machines in all that are not in others, in a new slice.
func Difference(all, others []journal.Machine) []journal.Machine {
	in := make(map[journal.Machine]bool, len(others))
	for _, n := range others {
		in[n] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(n journal.Machine) bool { return in[n] })
}

// updateReached resets the number of the furthest step reached to the rollback's target, once a rollback is complete.
func (p *Position) updateReached() {
	if p.Pass.Direction == journal.Back && p.IsPassDone() {
		p.Reached = p.Pass.After
	}
}

// IsPassDone reports whether all steps of the current migration, rollback or abort are done.
func (p *Position) IsPassDone() bool { return p.Pass.Number > 0 && p.Pass.Done == len(p.Pass.Steps) }

// FinalResult returns how the run as a whole ended; empty while something is left to do.
func (p *Position) FinalResult() string {
	switch {
	case !p.IsPassDone():
		return ""
	case p.Pass.Direction == journal.Forward:
		return EndedDone
	case p.Pass.Direction == journal.Abort:
		return EndedAborted
	case p.Pass.After == 0:
		return EndedRolledBack
	}
	return ""
}

// StepsDone returns how many of the plan's steps are completed and not undone.
func (p *Position) StepsDone() int {
	if p.Pass.Direction == journal.Forward {
		return p.Pass.After + p.Pass.Done
	}
	return p.Reached
}

// StepInProgress returns the ID of the step in progress; empty if there is none.
func (p *Position) StepInProgress() plan.StepID {
	if !p.Begun {
		return ""
	}
	return p.Pass.Steps[p.Pass.Done].ID
}

// Pass is the part of a run that goes in one direction: forward, rollback or abort.
type Pass struct {
	Number    int
	Direction journal.Direction
	After     int            // see [journal.BegunDetail]
	Steps     []plan.Planned // in order
	Done      int            // how many of them are done
}
