package reconcile

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Roll is an action's rolling replacement. Each replacement in it is journaled as an action of its own, and followed by
// the gates that follow every action. Unlike other actions, they overlap.
type Roll struct {
	// Expected are the replacements that it would make now; see [ReplacementAction].
	Expected []Action
	// New prepares the roll. It makes no API calls.
	New func(Supervisor, roll.Journal) Roller
}

// Roller is a [roll.Roll].
type Roller interface {
	Run(ctx context.Context) error
	CleanUp(ctx context.Context) (evidence string, err error)
}

// ReplacementAction returns the action under which the replacement of one instance is journaled and displayed.
func ReplacementAction(r roll.Replacement, canary bool) Action {
	if r.OnlyLaunch {
		return Action{ID: runstate.CanaryPrefix + r.ID, What: "launch the successor of " + r.ID + " in " + r.Group, Group: r.Group, Node: r.ID, Canary: true}
	}
	return Action{ID: "replace/" + r.ID, What: "replace " + r.ID + " of " + r.Group, Group: r.Group, Node: r.ID, Canary: canary, Replaces: 1}
}

// RollCleanupTimeout bounds the cleanup of a roll. An instance can be attached again only when its load balancers have
// deregistered it, which takes five minutes by default.
const RollCleanupTimeout = 12 * time.Minute

// supervisor is the [Supervisor] of a run.
type supervisor struct {
	d      *driver
	step   plan.Planned
	output *outputLog
	// action is the ID of the action that it supervises; empty for a [Recoverer].
	action string
	// replacements are the ones that are expected or in the journal, by instance.
	replacements map[string]Action
	// begun are the ones that this process has begun and not finished.
	begun []Action
	// terminating has the IDs of the instances that this process is terminating. Others that the journal names may have kept running.
	terminating []string
	// nodeGates is nil if the operator has none, and in a cleanup.
	nodeGates *NodeGates
	// checked is true once the common gates have passed.
	checked bool
	// cleanup is nil until the nodes were returned to service.
	cleanup *journal.Cleanup
	// givenUp has the workloads that the run goes on without. It is nil until it is needed.
	givenUp map[string]bool
	// left has the workloads as the cleanup has left them.
	left []roll.Absence
	// soak is the roll's latest wait for the soak, and notedSoakEnd the end that the journal has.
	soak         roll.Wait
	notedSoakEnd time.Time
	waits        longWaits
	// notedLimits are the operator's changes that the journal has.
	notedLimits []runstate.LimitChange
}

// newRoller creates the rolling update for an action, resumed from the journal, and the supervisor that journals it.
func (d *driver) newRoller(s plan.Planned, a Action, output *outputLog, nodeGates *NodeGates) (Roller, *supervisor) {
	sup := &supervisor{d: d, step: s, output: output, action: runstate.RollID, replacements: map[string]Action{}, nodeGates: nodeGates}
	for _, replacement := range slices.Concat(a.Roll.Expected, d.openReplacements()) {
		sup.replacements[replacement.Node] = replacement
	}
	return a.Roll.New(sup, d.rollJournal()), sup
}

// rollJournal returns what a roll needs to know of the journal.
func (d *driver) rollJournal() roll.Journal {
	return roll.Journal{
		Original: d.pos.Original, FailedBefore: d.pos.FailedBefore, Terminating: maps.Clone(d.pos.Terminating), Worked: maps.Clone(d.pos.Worked),
		Unfinished: lists.Map(d.openReplacements(), func(a Action) roll.Replacement {
			return roll.Replacement{Group: a.Group, ID: a.Node, OnlyLaunch: a.Replaces == 0}
		}),
	}
}

// errRollPaused is returned by runRoll when the operator has requested a pause or an abort.
var errRollPaused = errors.New("the roll was paused")

// runRoll runs an action that is a rolling update of nodes, journals its outcome, and cleans up if it fails.
func (d *driver) runRoll(ctx context.Context, s plan.Planned, a Action) error {
	if err := d.beginAction(ctx, s, a); err != nil {
		return err
	}

	output := &outputLog{progress: d.Progress}
	roller, sup := d.newRoller(s, a, output, d.newNodeGates(ctx, s))

	err := roller.Run(ctx)
	if unrecorded := sup.nodeGates.end(); err == nil {
		err = unrecorded
	}
	if err == nil && !sup.checked {
		err = sup.checkGates(ctx, a, momentAfter(s))
	}

	if cause := context.Cause(d.alive); cause != nil {
		return cause
	}

	e := journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(s), Action: a.ID, Result: runstate.ResultDone}
	var out journal.OutcomeDetail
	stopped, _ := errors.AsType[stop](err)
	switch {
	case err == nil:
		d.Progress.Outcome(a, "")
	case errors.Is(err, roll.ErrPaused):
		if errors.Is(err, roll.ErrPausedMidway) {
			out.Evidence = d.cleanUp(roller.CleanUp, RollCleanupTimeout)
			out.Cleanup, out.Running = sup.cleanup, d.observeRunningMachines()
		}
		e.Result, err, d.window.hasPausedRoll = runstate.EndedPaused, errRollPaused, true
	default:
		if stopped.Ended == "" {
			stopped = stopf(causeOf(err), "%v", err)
		}
		if absent, ok := errors.AsType[*roll.AbsenceError](err); ok {
			stopped.Stop.Cause, stopped.Stop.Workloads = runstate.CauseWorkload, missingWorkloads(absent.Absences)
		}

		e.Result, out.Error = runstate.EndedStopped, stopped.Why
		if ctx.Err() != nil {
			e.Result, out.Error = runstate.EndedInterrupted, "interrupted"
		} else {
			sup.terminating = nil // a termination may be what has failed
		}
		d.Progress.Outcome(a, out.Error)

		out.Evidence = d.cleanUp(roller.CleanUp, RollCleanupTimeout)
		if len(sup.left) > 0 {
			stopped.Stop.Workloads = missingWorkloads(sup.left)
		}

		out.Cleanup, out.Running = sup.cleanup, d.observeRunningMachines()
		stopped.Why = redact.Text(appendEvidence(out.Error, out.Evidence))
		err = stopped
	}

	for _, unfinished := range sup.begun {
		if err := d.appendEntry(journal.Entry{Kind: journal.Outcome, Step: e.Step, Action: unfinished.ID, Result: e.Result}, journal.OutcomeDetail{}); err != nil {
			return err
		}
	}

	out.Messages, out.Availability = output.lines(), d.meter.Take()
	if err := d.appendEntry(e, out); err != nil {
		return err
	}

	return err
}

// lastObservationTimeout is short, since the operator may have pressed Ctrl-C.
const lastObservationTimeout = 15 * time.Second

// observeRunningMachines returns the machines that an unfinished roll leaves, from which muster status tells what a rollback would replace.
// Without them it has an estimate, so a failure returns nil.
func (d *driver) observeRunningMachines() []journal.Machine {
	ctx, cancel := context.WithTimeout(d.alive, lastObservationTimeout)
	defer cancel()

	w, err := d.Executor.ObserveCluster(ctx)
	if err != nil {
		return nil
	}

	return w.Nodes
}

func (s *supervisor) replacementActionFor(r roll.Replacement) Action {
	if a, ok := s.replacements[r.ID]; ok && r.OnlyLaunch == (a.Replaces == 0) {
		return a
	}
	return ReplacementAction(r, s.step.ID.IsCanary())
}

// Controls reads the operator's current --max-away and --soak, and whether a pause or an abort must halt the rolling update.
func (s *supervisor) Controls(ctx context.Context) (roll.Controls, error) {
	d := s.d
	c, err := d.readControl(ctx)
	if err == nil {
		err = s.noteLimits(c)
	}
	if err == nil {
		err = s.noteSoak()
	}
	if err == nil {
		err = s.noteWait()
	}
	if err == nil {
		err = s.nodeGates.record()
	}

	p := d.Plan.Problem

	return roll.Controls{MaxAway: c.Limit(p.Limit()), Soak: c.SoakTime(p.Soak()), Pause: c.Paused != nil || d.isAbortDue(c), Window: d.rollWindow()}, err
}

func (s *supervisor) CheckLock(ctx context.Context) error { return s.d.checkLock(ctx) }

func (s *supervisor) Recording(ctx context.Context) context.Context {
	return s.d.recorder(s.step, s.action).attach(ctx)
}

func (s *supervisor) NodeGates() *NodeGates { return s.nodeGates }

func (s *supervisor) Log(line string) { s.output.log(line) }

func (s *supervisor) Note(line string) { s.d.Progress.Note(line) }

func (s *supervisor) Awaiting(w roll.Wait) {
	if w.IsSoak { // only the goroutine that calls Controls reports that
		s.soak = w
	}
	s.waits.set(w)
	s.d.timekeeper.Awaiting(w)
}

func (s *supervisor) ReturnedToService(detached []string) {
	s.cleanup = &journal.Cleanup{Detached: detached}
}

// Begin journals that the replacement of an instance has started.
func (s *supervisor) Begin(r roll.Replacement) error {
	a := s.replacementActionFor(r)
	s.begun = append(s.begun, a)
	return s.d.journalActionStart(s.step, a)
}

// Terminating journals and reports that instance id is about to be terminated, and why.
func (s *supervisor) Terminating(id, reason string) error {
	what := "terminating " + id + ": " + reason
	s.d.acted = true

	if err := s.noteInstance(runstate.ResultTerminating, id, what); err != nil {
		return err
	}

	s.terminating = append(s.terminating, id)
	s.d.Progress.Note(what)
	return nil
}

func (s *supervisor) IsTerminating(id string) bool { return slices.Contains(s.terminating, id) }

// Finish runs the checks after node replacements, journals them as done, and fails if others have changed the cluster.
func (s *supervisor) Finish(ctx context.Context, done []roll.Replacement, p roll.Progress) error {
	d := s.d
	first := s.replacementActionFor(done[0])
	if p.Validated {
		first.Gates = []Gate{{Name: runstate.ValidationGate, Check: func(context.Context) (journal.Verdict, string) { return journal.Pass, p.String() }}}
	}

	if err := s.checkGates(ctx, first, momentAfter(s.step, lists.Map(done, s.replacementActionFor)...)); err != nil {
		return err
	}

	for _, r := range done {
		a := s.replacementActionFor(r)
		e := journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(s.step), Action: a.ID, Result: runstate.ResultDone}
		if err := d.appendEntry(e, journal.OutcomeDetail{Availability: d.meter.Take(), Working: p.Working}); err != nil {
			return err
		}
		s.begun = slices.DeleteFunc(s.begun, func(b Action) bool { return b.ID == a.ID })
		d.Progress.Outcome(a, "")
	}

	d.Progress.Note(p.String())
	d.window.hasPausedRoll, d.window.isSuspended = false, false

	if err := d.observeFor(ctx, d.readTimeout(s.step, true)); err != nil {
		return err
	}

	return d.checkUnchanged()
}

// checkGates returns a [stop] if one of an action's gates does not pass.
func (s *supervisor) checkGates(ctx context.Context, a Action, m Moment) error {
	failed, err := s.d.checkAction(ctx, s.step, a, m)
	switch {
	case err != nil:
		return err
	case failed != nil:
		return stopf(runstate.CauseCheck, "%s", describeFailedCheck(failed))
	}

	s.checked = true
	return context.Cause(ctx)
}

// openReplacements returns the replacements of the current step that have not finished.
func (d *driver) openReplacements() []Action {
	return lists.Map(d.pos.OpenReplacements(), func(a runstate.OpenAction) Action {
		return Action{ID: a.ID, What: a.What, Group: a.Group, Node: a.Node, Canary: a.Canary, Replaces: a.Replaces}
	})
}
