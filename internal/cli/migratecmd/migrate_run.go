package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// resume shows an unfinished run, asks, and continues it.
func (m *migration) resume(ctx context.Context, at runState) error {
	view, err := m.viewStatus(ctx, m.s, at)
	if err != nil {
		return err
	}
	if err := m.checkPlanFlags(at.record); err != nil {
		return err
	}

	_, unfinished := at.status.Next()
	switch {
	case at.status.Lock.Alive(view.AsOf) && at.status.Control.Paused != nil:
		view.print(m.s.Out)
		return fmt.Errorf("%s is %w; that process goes on when you end the pause: %s", m.Name, &lock.HeldError{State: at.status.Lock}, m.Shell().Muster("reconcile resume"))
	case at.status.Lock.Held(view.AsOf):
		view.print(m.s.Out)
		return m.withAdvice(&lock.HeldError{State: at.status.Lock})
	case unfinished && at.status.Pass.Direction != journal.Forward:
		view.print(m.s.Out)
		return console.Refusef("the %s has to end before the cluster can be migrated", at.status.Pass.Direction.Label())
	case at.unsafe != nil:
		view.print(m.s.Out)
		return at.unsafe
	case !m.mayChange():
		return m.showWithoutChange(ctx, view)
	case m.yes && at.status.Pass.Direction == journal.Back: // a pipeline's retry may name the run too
		m.omitsYes = false
		return console.Refusef("run %s was rolled back to step %d, so --yes does not continue it; nothing was changed. To migrate again: %s",
			at.record.ID, at.status.Pass.After, m.commands().ResumeAfterRollback())
	}

	if m.yes && view.Stop.Cause == runstate.CauseWorkload { // the operator has read that stop, and has decided
		view.printHeadline(m.s.Out)
	} else {
		view.printFacts(besideQuestion(m.s))
	}

	if err := m.findKopsToResume(ctx, at.history); err != nil {
		return err
	}

	return m.askAndProceed(ctx, view)
}

// checkPlanFlags refuses flags that ask for another migration than that of a run.
func (m *migration) checkPlanFlags(run runstate.Record) error {
	ask, _ := m.planFlags.Options(cluster.None) // parse has checked them
	was := run.Plan.Problem.Options()

	differs := map[string]bool{
		"via": ask.Via != run.Plan.Problem.Via, cmdflags.ToKopsFlag: ask.ToKops != was.ToKops,
		"endpoints": ask.Endpoints != was.Endpoints, "no-bridge": ask.NoTemporaryChanges != was.NoTemporaryChanges,
	}
	for _, flag := range cmdflags.PlanFlags {
		if differs[flag] && m.cmd.Flags().Changed(flag) {
			return console.Usagef("run %s was not planned with %s; leave out that flag to continue the run, or roll it back first", run.ID, repeatFlag(m.cmd.Flag(flag)))
		}
	}

	if ask.MaxAway != was.MaxAway && m.cmd.Flags().Changed("max-away") {
		console.Warnf(m.s.Err, "the run has its plan already, so --max-away has no effect; to change the limit: %s", m.Shell().Muster("reconcile limit").Add("--max-away %s", ask.MaxAway))
	}
	if ask.Soak != nil && *ask.Soak != run.Control.SoakTime(run.Plan.Problem.Soak()) {
		console.Warnf(m.s.Err, "the run has its plan already, so --soak has no effect; to change the soak: %s", m.Shell().Muster("reconcile limit").Add("--soak %s", plan.FormatSoak(*ask.Soak)))
	}

	return nil
}

// showWithoutChange is the dry run of a run that has begun. Its error tells a pipeline what state the run is in.
func (m *migration) showWithoutChange(ctx context.Context, view statusView) error {
	if m.verbose {
		r, err := m.open(runner.Request{History: view.at.history, Direction: journal.Forward, DryRun: true})
		if err != nil {
			return err
		}
		defer r.Close()

		d, err := m.previewOrRefuse(ctx, r)
		if err != nil {
			return err
		}

		d.printSteps(m.s.Out, m.s.Width())
		fmt.Fprintln(m.s.Out)
	}

	view.print(m.s.Out)
	printUnlessEmpty(m.s.Out, view.at.record.Schedule(view.AsOf).DescribeWindow(m.until.Time))

	switch view.State {
	case journal.StateAwaitingApproval, journal.StateAwaitingManual, journal.StatePaused:
		return console.ErrFound
	case journal.StateStopped:
		return errors.New("") // the status has said why
	}

	return nil
}

// findKopsToResume finds the binaries of a run. Only the one that migrates is required: a run that has begun must be
// able to end.
func (m *migration) findKopsToResume(ctx context.Context, h runner.History) error {
	file := h.Plan
	if !runsKops(file.Problem) {
		return nil
	}

	seen, err := runner.ReadCluster(ctx, m.store, m.Name)
	if err != nil {
		return err
	}

	wanted := []wantedKops{kopsToResume(file.Problem.Release(), file.KopsVersion(), seen.Version)}
	noRollback := file.Headline().NoRollback

	canRollBack := noRollback == 0 || h.Status.Reached < noRollback
	if canRollBack && file.KopsVersion() != "" {
		wanted = append(wanted, kopsToRollBack(file.KopsVersion()))
	}

	missing, err := m.findKops(ctx, m.s, readLocalFlags(file), wanted...)
	if len(missing) == 0 || ctx.Err() != nil {
		return err
	}

	if err == nil {
		err = console.Usagef("%s", describeMissingKops(missing))
	}

	if missing[0].flag == kopsFlag {
		return err
	}

	console.Warnf(m.s.Err, "%v", err)
	return nil
}

// askAndProceed continues a run that no process is running, if the operator wants that.
func (m *migration) askAndProceed(ctx context.Context, view statusView) error {
	h := view.at.history // as it was shown, whatever happens while the question is open
	approves := h.Status.IsAwaitingApproval() && view.State == journal.StateAwaitingApproval

	// --yes neither approves a step nor ends a pause. Without a terminal, the run itself says that it waits.
	needsAnswer := !m.yes || approves || h.Status.Control.Paused != nil
	asks := needsAnswer && question.CanAsk(m.s)
	if asks {
		answer, err := m.askToContinue(ctx, view, approves)
		switch {
		case err != nil:
			return err
		case answer == question.Rollback:
			return m.rollBack(ctx, h.Plan)
		case answer == question.Later:
			return m.postponed()
		}
	}

	r, err := m.open(runner.Request{History: h, Direction: journal.Forward})
	asksAgain := errors.Is(err, errAnswered)

	for errors.Is(err, errAnswered) {
		r, err = m.open(runner.Request{History: h, Direction: journal.Forward})
	}

	if err != nil {
		return err
	}
	defer r.Close()

	if asksAgain {
		if agreed, err := question.Confirm(ctx, m.s, "Continue with these answers?"); !agreed {
			return cmp.Or(err, m.postponed())
		}
	}

	consent := r.Consent()
	if asks {
		consent.Pause = h.Status.Control.Paused
	}
	if asks && approves {
		consent.Approval = new(atTheKeyboard(lock.Self()))
	}

	return m.proceed(ctx, r, consent)
}

func (m *migration) postponed() error {
	return m.postponedError(m.cmd.Context(), m.s)
}

// askToContinue asks whether a run shall go on, or with approves whether the step that it waits at is approved.
func (m *migration) askToContinue(ctx context.Context, view statusView, approves bool) (answer string, err error) {
	step, _ := view.at.status.Next()
	text, choices := "Continue?", []string{question.Yes, question.Later}
	if approves {
		text = runstate.ApprovalQuestion(view.at.record.Plan.Problem, step)
	}
	if view.CanRollBack() {
		choices = []string{question.Yes, question.Rollback, question.Later}
	}

	answer, err = question.Choose(ctx, m.s, text, choices...)
	if err == nil && answer != question.Later {
		err = awaitLoginIfEnded(ctx, m.s, true) // the question may have been open for days
	}

	isApproval := approves && answer == question.Yes
	if err != nil || !isApproval {
		return answer, err
	}
	if agreed, err := question.DespiteMissingBackup(ctx, m.s, view.at.store, view.at.record.Plan, step); !agreed {
		return question.Later, err
	}
	return question.Yes, nil
}

// proceed runs a plan, and asks at the approval that it ends at.
func (m *migration) proceed(ctx context.Context, r openRun, consent runner.Consent) error {
	cfg := r.Config()
	result, err := m.runAcrossLogins(ctx, m.s, r, consent)
	if m.asksAboutWorkloads(m.s, result, err) {
		return m.askAndMigrateOn(ctx, result, cfg)
	}

	asks := result.Prompt != nil && cfg.EndForApproval
	migrated := result.Ended == runstate.EndedDone && cfg.Plan.Problem.To == cluster.None

	hasMoreToShow := asks || migrated
	if err != nil || !hasMoreToShow {
		return m.finish(ctx, m.s, r, result, err)
	}

	at, err := m.readRunState(ctx, m.s)
	if err != nil {
		return &reconcile.UnfinishedError{Err: err}
	}

	if migrated {
		m.printResult(ctx, at.record)
		return nil
	}

	view, err := m.viewStatus(ctx, m.s, at)
	if err == nil {
		fmt.Fprintln(m.s.Out)
		view.printFacts(besideQuestion(m.s))
		err = m.askAndProceed(ctx, view)
	}

	return asUnfinished(err)
}

// rollBack shows the rollback of the run, asks, and runs it.
func (m *migration) rollBack(ctx context.Context, file plan.File) error {
	if err := m.flags.changeDirection(); err != nil {
		return err
	}

	h, err := runner.ReadHistory(ctx, m.store, file)
	if err != nil {
		return err
	}

	r, err := m.open(runner.Request{History: h, Direction: journal.Back})
	if err != nil {
		return err
	}
	defer r.Close()

	return m.askAndRollBack(m.cmd, m.s, r, m.postponed)
}
