package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// FromJournal makes the report of a plan from the entries of its journal, oldest first. It fails if an entry belongs to
// another plan or cannot be decoded.
func FromJournal(f plan.File, entries []journal.Entry) (Migration, error) {
	return build(runstate.Record{Plan: f, Entries: entries})
}

func build(r runstate.Record) (Migration, error) {
	f, entries := r.Plan, r.Entries
	b := builder{file: f, stored: requestsIn(r.Control), facts: f.Observed, pathIndex: map[pathKey]int{}, duringDowntime: map[int][]probe.Availability{}, downtimeEvents: map[int][]string{}}
	b.m = Migration{
		Format: MigrationFormat, Cluster: f.Problem.Cluster, From: string(f.Problem.StartMode()), To: string(f.Problem.To),
		Via: string(f.Problem.Via), Plan: f.ID, Run: runstate.RunID(f), Modes: f.Problem.DescribeModes(),
		Runs: []Run{}, Steps: []MigrationStep{}, Availability: []probe.Availability{}, Permissions: []Permission{}, TemporaryChanges: []TemporaryChange{}, Rollback: []Rollback{}, Commands: []Command{},
		Journal: JournalRef{Entries: len(entries)},
	}
	b.m.Replacements.Nodes = []Node{}
	b.appendSteps(journal.Forward, f.StepsToRun())
	for _, e := range entries {
		if err := b.addJournalEntry(e); err != nil {
			return Migration{}, fmt.Errorf("journal entry %d (%s): %w", e.Seq, e.Kind, err)
		}
		if n := len(b.m.Runs); n > 0 {
			b.m.Runs[n-1].Ended = e.Time
		}
	}
	b.m.Workloads = runstate.WorkloadsOf(entries)
	b.m.Account = b.m.newAccount(runstate.AccountOf(entries), b.m.Run)
	if rollback, ok := r.Rollback(); ok {
		b.m.RollbackNow = &rollback
	}
	b.sortRequests()
	b.finish(entries)
	return b.m, nil
}

// FromRecord returns the report of a run, with its state.
func FromRecord(r runstate.Record, l lock.State, now time.Time) (Migration, error) {
	m, err := build(r)
	if err == nil {
		m.RunState, err = r.State(l, now)
	}
	if err == nil {
		m.View, err = m.viewOf(r, l)
	}
	return m, err
}

func (b *builder) appendSteps(d journal.Direction, steps []plan.Planned) {
	for _, s := range steps {
		b.m.Steps = append(b.m.Steps, MigrationStep{
			Direction: d, Number: s.Number, ID: s.ID, Title: s.Title, Why: s.Why, Status: StepNotBegun, NeedsApproval: s.NeedsApproval,
			Irreversible: s.Irreversible, Actions: []MigrationAction{},
		})
	}
}

// builder builds a report from a journal.
type builder struct {
	file      plan.File
	m         Migration
	facts     []plan.Fact         // the latest facts
	pathIndex map[pathKey]int     // indexes into m.Availability
	pass      journal.BegunDetail // the current pass
	first     int                 // index of its first step in m.Steps

	duringDowntime map[int][]probe.Availability // by index in m.Steps
	downtimeEvents map[int][]string             // by the same index

	// canaries are the nodes whose successors were launched as canaries. A later step replaces them.
	canaries []string
	// stored are the requests of the run's control object.
	stored []storedRequest
}

type pathKey struct {
	source, path string
}

func (b *builder) addJournalEntry(e journal.Entry) error {
	switch e.Kind {
	case journal.Begun:
		return decodeDetail(e, b.addBegun)
	case journal.Intent:
		return decodeDetail(e, b.addIntent)
	case journal.Outcome:
		return decodeDetail(e, b.addOutcome)
	case journal.Gate:
		return decodeDetail(e, b.addCheckResult)
	case journal.Note:
		return decodeDetail(e, b.addNote)
	case journal.Ended:
		return decodeDetail(e, b.recordProcessEnd)
	default:
		return fmt.Errorf("unknown kind %q; read this journal with the version of muster that wrote it", e.Kind)
	}
}

// decodeDetail decodes an entry's detail and passes it to take.
func decodeDetail[D any](e journal.Entry, take func(journal.Entry, D) error) error {
	var detail D
	if len(e.Detail) > 0 {
		if err := json.Unmarshal(e.Detail, &detail); err != nil {
			return err
		}
	}
	return take(e, detail)
}

// addBegun adds the start of a process to the report, and the steps of the rollback or abort that it begins, if any.
func (b *builder) addBegun(e journal.Entry, d journal.BegunDetail) error {
	if d.Plan != b.file.ID {
		return fmt.Errorf("it belongs to plan %.12s, not to plan %.12s", d.Plan, b.file.ID)
	}
	b.m.Runs = append(b.m.Runs, Run{Direction: d.Direction, By: e.By, Token: e.Token, MusterVersion: d.MusterVersion, Began: e.Time, Ended: e.Time})
	b.m.Unmeasured = d.Unmeasured
	if d.Facts != nil {
		b.facts = d.Facts
	}
	if d.Pass == b.pass.Pass {
		return nil
	}
	b.pass, b.first = d, 0
	if d.Direction != journal.Forward {
		b.first = len(b.m.Steps)
		b.appendSteps(d.Direction, d.Steps)
	}
	return nil
}

// stepIndex returns the index in m.Steps of the entry's step; -1 if the current migration, rollback or abort lacks it.
func (b *builder) stepIndex(e journal.Entry) int {
	i := slices.IndexFunc(b.m.Steps[b.first:], func(s MigrationStep) bool { return s.key() == e.Step })
	if i < 0 {
		return -1
	}
	return b.first + i
}

// updateStep records a journal entry in its step of the current migration, rollback or abort, and returns the step.
func (b *builder) updateStep(e journal.Entry) (*MigrationStep, error) {
	i := b.stepIndex(e)
	if i < 0 {
		return nil, fmt.Errorf("step %q is not a step of the run", e.Step)
	}
	s := &b.m.Steps[i]
	if s.Began.IsZero() {
		s.Began = e.Time
	}
	b.trackTemporaryChange(s, e)
	if !slices.Contains(s.By, e.By) {
		s.By = append(s.By, e.By)
	}
	s.Ended, s.Took = e.Time, e.Time.Sub(s.Began)
	if s.Status != StepDone {
		s.Status = StepUnderWay
	}
	return s, nil
}

// trackTemporaryChange records that a step which makes a temporary change has begun, or that a step which removes one
// is done. The change may be in place as soon as its step has begun.
func (b *builder) trackTemporaryChange(s *MigrationStep, e journal.Entry) {
	steps := b.file.Steps
	if b.pass.Direction != journal.Forward {
		steps = b.pass.Steps
	}
	isUp := func(id plan.StepID) func(TemporaryChange) bool {
		return func(u TemporaryChange) bool { return u.ID == id && u.RemovedAt.IsZero() }
	}
	if i := slices.IndexFunc(steps, func(p plan.Planned) bool { return p.ID == s.ID && p.Temporary }); i >= 0 && e.Kind != journal.Gate && !slices.ContainsFunc(b.m.TemporaryChanges, isUp(s.ID)) {
		b.m.TemporaryChanges = append(b.m.TemporaryChanges, TemporaryChange{ID: s.ID, Title: s.Title, Step: e.Step, By: e.By, MadeAt: e.Time})
	}
	if e.Kind != journal.Outcome || e.Action != "" || e.Result != StepDone {
		return
	}
	for _, p := range slices.Concat(b.file.Steps, b.pass.Steps) {
		if i := slices.IndexFunc(b.m.TemporaryChanges, isUp(p.ID)); p.Temporary && p.IsEndedBy(s.ID) && i >= 0 {
			b.m.TemporaryChanges[i].RemovedAt, b.m.TemporaryChanges[i].RemovedInStep = e.Time, e.Step
		}
	}
}

// updateAction records the entry in its action and step, and returns both.
func (b *builder) updateAction(e journal.Entry) (*MigrationAction, *MigrationStep, error) {
	s, err := b.updateStep(e)
	if err != nil {
		return nil, nil, err
	}
	i := slices.IndexFunc(s.Actions, func(a MigrationAction) bool { return a.ID == e.Action })
	if i < 0 {
		i = len(s.Actions)
		s.Actions = append(s.Actions, MigrationAction{ID: e.Action, Began: e.Time, Gates: []GateResult{}})
	}
	a := &s.Actions[i]
	a.Ended, a.Took = e.Time, e.Time.Sub(a.Began)
	return a, s, nil
}

// addIntent records in the report that a step, or an attempt at one of its actions, has started.
func (b *builder) addIntent(e journal.Entry, d journal.IntentDetail) error {
	if e.Action == "" {
		_, err := b.updateStep(e)
		return err
	}
	a, _, err := b.updateAction(e)
	if err != nil {
		return err
	}
	a.Attempts++
	a.What, a.Group, a.Node, a.Canary, a.Replaces = d.What, d.Group, d.Node, d.Canary, d.Replaces
	a.Result, a.Error, a.Evidence = "", "", ""
	return nil
}

// addOutcome records in the report how a step or an action ended, with its probe results and the nodes it replaced.
func (b *builder) addOutcome(e journal.Entry, d journal.OutcomeDetail) error {
	b.addAvailability(d.Availability)
	if d.Facts != nil {
		b.facts = d.Facts
	}
	if e.Action == "" {
		s, err := b.updateStep(e)
		if err != nil {
			return err
		}
		b.addExternalReplacements(e, d)
		s.Status = StepStopped
		if e.Result == StepDone {
			s.Status = StepDone
			b.completeStep(s)
		}
		return nil
	}
	a, s, err := b.updateAction(e)
	if err != nil {
		return err
	}
	b.recordDowntime(b.stepIndex(e), d.Availability)
	a.Result, a.Error, a.Evidence = e.Result, d.Error, d.Evidence
	a.Messages = append(a.Messages, d.Messages...)
	if e.Result != StepDone {
		s.Status = StepStopped
		return nil
	}
	if runstate.IsCanaryLaunch(a.ID) {
		b.canaries = append(b.canaries, a.Node)
	}
	n := Node{Group: a.Group, Name: cmp.Or(a.Node, a.ID), Canary: a.Canary || slices.Contains(b.canaries, a.Node), Step: e.Step, At: e.Time}
	before := func(o Node) bool { return o.Step == n.Step && o.Name == n.Name }
	if a.Replaces > 0 && !slices.ContainsFunc(b.m.Replacements.Nodes, before) {
		b.m.Replacements.Nodes = append(b.m.Replacements.Nodes, n)
	}
	return nil
}

// addExternalReplacements counts machines that were replaced by something other than an action: for each group the
// smaller of how many were terminated and how many launched, without those that actions have counted. A group that
// shrinks loses machines without replacement.
func (b *builder) addExternalReplacements(e journal.Entry, d journal.OutcomeDetail) {
	launched := map[string]int{}
	for _, n := range d.Launched {
		launched[n.Group]++
	}
	var fresh []Node
	for _, n := range d.Terminated {
		counted := slices.ContainsFunc(b.m.Replacements.Nodes, func(o Node) bool { return o.Group == n.Group && o.Name == n.Name })
		if counted {
			launched[n.Group]--
		} else {
			fresh = append(fresh, Node{Group: n.Group, Name: n.Name, Step: e.Step, At: e.Time})
		}
	}
	for _, n := range fresh {
		if launched[n.Group] > 0 {
			launched[n.Group]--
			b.m.Replacements.Nodes = append(b.m.Replacements.Nodes, n)
		}
	}
}

// completeStep is called for each step that is done. After the last step of a rollback, it marks the plan's steps that
// the rollback covered as rolled back.
func (b *builder) completeStep(at *MigrationStep) {
	if b.pass.Direction != journal.Back || at != &b.m.Steps[len(b.m.Steps)-1] {
		return
	}
	for i := range b.m.Steps {
		if s := &b.m.Steps[i]; s.Direction == journal.Forward && s.Number > b.pass.After && s.Status != StepNotBegun {
			s.Status = StepRolledBack
		}
	}
}

func (b *builder) addCheckResult(e journal.Entry, d journal.GateDetail) error {
	answer := GateResult{journal.GateResult{Name: d.Name, Verdict: journal.Verdict(e.Result), Reason: d.Reason, Took: d.Took}, e.Time}
	if e.Action == "" {
		s, err := b.updateStep(e)
		if err == nil {
			s.Preconditions = append(s.Preconditions, answer)
		}
		return err
	}
	a, _, err := b.updateAction(e)
	if err == nil {
		a.Gates = append(a.Gates, answer)
	}
	return err
}

// addNote adds a journal note to the report: an instance's termination or a soak to its action, any other as an operator command.
func (b *builder) addNote(e journal.Entry, d journal.NoteDetail) error {
	if e.Result == runstate.ResultAPIDown || e.Result == runstate.ResultAPIUp || e.Result == runstate.ResultClusterState {
		return nil // see [journal.RunState.Outage] and [runstate.Stop]
	}
	if e.Result == runstate.ResultGivenUp {
		return decodeDetail(e, b.addGivenUpWorkload)
	}
	if e.Result == runstate.ResultWorkloads || e.Result == runstate.ResultOutages {
		return nil // see [Migration.Workloads]
	}
	if e.Result == runstate.ResultStoppingPods {
		return nil // only the journal lists each pod
	}
	if e.Result == runstate.ResultWait {
		return nil // it is for the status
	}
	if e.Result == runstate.ResultDecisions {
		return decodeDetail(e, b.addDecisions)
	}
	if e.Result == runstate.ResultDiscarding || e.Result == runstate.ResultVolumesFree {
		i := b.stepIndex(e)
		isAnnounced := i >= 0 && !b.file.Problem.Downtime(b.m.Steps[i].ID).IsZero()
		if isAnnounced {
			b.downtimeEvents[i] = append(b.downtimeEvents[i], d.What)
			return nil
		}
	}
	if (d.Instance != "" || e.Result == runstate.ResultSoak) && e.Action != "" {
		a, _, err := b.updateAction(e)
		if err == nil {
			a.Messages = append(a.Messages, d.What)
		}
		return err
	}

	c := Command{At: e.Time, By: e.By, What: cmp.Or(d.What, e.Result), Direction: b.pass.Direction, Step: e.Step}
	b.m.Commands = append(b.m.Commands, c)
	if e.Result != runstate.EndedWaiting { // which the run says, and no operator
		b.addRequest(c)
	}

	return nil
}

func (b *builder) recordProcessEnd(e journal.Entry, d journal.EndedDetail) error {
	b.addAvailability(d.Availability)
	if n := len(b.m.Runs); n > 0 {
		b.m.Runs[n-1].Result, b.m.Runs[n-1].Why = e.Result, d.Why
	}
	return nil
}
