package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// keptLockNotice is for a run whose state store has failed.
var keptLockNotice = "the lock was not released; the run can be resumed once it has expired, in at most " + humanize.Duration(lock.LeaseDuration)

// waitError returns the error of a run that has exited to wait for the operator. Nothing has failed.
func (o *reconcileOptions) waitError(r reconcile.Result, cfg reconcile.Config) error {
	resume := o.resumeCommand(cfg.Direction).Add("%s", strings.Fields(r.Confirm))
	if p := r.Prompt; p != nil {
		why, _, _ := strings.Cut(r.Why, "; ") // the prompt has the rest
		return console.Findings{Err: fmt.Errorf("%s\n%s", why, p.Lines(o.commands(), resume))}
	}
	var rows runstate.Rows
	rows.AddCommands("then resume", resume)
	return console.Findings{Err: errors.New(joinParagraphs(r.Why, r.Stop.String(), rows.String()))}
}

// postponedError returns the error of a command whose operator has answered that the run shall not go on now.
func (f *runFlags) postponedError(ctx context.Context, s console.Streams) error {
	var stop runstate.Stop
	if at, err := f.readRunState(ctx, s); err == nil { // the question has shown the same
		stop = at.record.Stop()
	}
	var rows runstate.Rows
	rows.AddCommands("continue", f.Shell().Muster("migrate"))
	return console.Findings{Err: errors.New(joinParagraphs("the run stays as it is", stop.String(), rows.String()))}
}

// describeInterrupt returns the last lines of a run that was interrupted.
func (o *reconcileOptions) describeInterrupt(r reconcile.Result, cfg reconcile.Config) string {
	what := "Interrupted" + describeStep(r) + ". The journal has the progress so far."
	if r.Outage != nil {
		return joinParagraphs(what, r.Stop.String(), o.describeOutage(r, cfg))
	}
	var rows runstate.Rows
	o.addResumeCommands(&rows, r, cfg.Direction)
	return joinParagraphs(what, r.Stop.String(), rows.String())
}

// unfinishedError adds the state of the cluster to an error that has ended a run without a result, such as the loss of the lock.
func (o *reconcileOptions) unfinishedError(err error, r reconcile.Result, d journal.Direction) error {
	var rows runstate.Rows
	rows.AddCommands("inspect", o.commands().Status())
	rows.AddCommands("resume", o.resumeCommand(d))
	state := r.Stop.String()
	if errors.Is(err, lock.ErrLost) {
		state += "\nAnother process may have taken over the run, so check its status first."
	}
	return fmt.Errorf("%w\n\n%s", err, joinParagraphs(state, rows.String()))
}

func (o *reconcileOptions) addResumeCommands(rows *runstate.Rows, r reconcile.Result, d journal.Direction) {
	rows.AddCommands("resume", o.resumeCommand(d))
	if r.CanRollBack {
		rows.Add("roll back", o.commands().PreviewRollback())
	}
}

// describeStep returns " in step 7 (canary)"; empty after the last step.
func describeStep(r reconcile.Result) string {
	if r.StepID == "" {
		return ""
	}
	return fmt.Sprintf(" in step %d (%s)", r.StepNumber, r.StepID)
}

// joinParagraphs joins the texts that are not empty, with an empty line between them.
func joinParagraphs(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "\n\n")
}

// stopError returns the error of a run that has stopped: what happened, what state the cluster is in, and what to type. Its
// first line is complete by itself, since a fleet shows only that. Long evidence goes to w.
func (o *reconcileOptions) stopError(w io.Writer, r reconcile.Result, cfg reconcile.Config) error {
	_, title, _ := strings.Cut(r.Step, ", ") // which the only action of a step repeats
	why, evidence, _ := strings.Cut(strings.TrimPrefix(r.Why, title+": "), "\n")
	for _, line := range truncateEvidence(evidence) {
		fmt.Fprintln(w, "  "+line)
	}
	if len(r.Changed) > 0 {
		why += " (" + strings.Join(r.Changed, "; ") + ")"
	}
	what := map[journal.Direction]string{journal.Back: "the rollback ", journal.Abort: "the abort "}[cfg.Direction] + r.Ended + describeStep(r) + ": " + why
	if r.Outage != nil {
		return errors.New(joinParagraphs(what, r.Stop.String(), o.describeOutage(r, cfg)))
	}
	var rows runstate.Rows
	if r.KeptLock {
		rows.Add("Lock", keptLockNotice)
	}
	if len(r.Changed) > 0 {
		rows.Add("Fix", "undo that change and resume, or abort and make a new plan")
	}
	rows.AddCommands("inspect", o.inspectCommands(r)...)
	o.addResumeCommands(&rows, r, cfg.Direction)
	if len(r.Changed) > 0 && cfg.Direction != journal.Abort {
		rows.AddCommands("abort", o.Shell().Muster("reconcile abort").Add("--yes"))
	}
	return errors.New(joinParagraphs(what, r.Stop.String(), rows.String()))
}

// inspectCommands returns commands that show more about a stop, and change nothing.
func (o *reconcileOptions) inspectCommands(r reconcile.Result) []shell.Line {
	t := o.verifiedShell()
	commands := []shell.Line{t.Muster("report cluster")}
	if o.Dir != "" {
		return append(commands, t.Muster("lab status"))
	}
	commands = append(commands, t.Kubectl("get nodes -o wide"))
	if r.StepID.Replaces() != "" {
		commands = append(commands, t.Kubectl("get pods -A -o wide"))
	}
	return commands
}

// truncateEvidence shortens the evidence of a stopped action to its beginning, which names what was checked, and its
// end, the last lines of a machine's console. The journal has all of it.
func truncateEvidence(evidence string) []string {
	const begin, end = 4, 16
	lines := strings.Split(strings.TrimRight(evidence, "\n"), "\n")
	switch more := len(lines) - begin - end; {
	case evidence == "":
		return nil
	case more > 1:
		return slices.Concat(lines[:begin], []string{fmt.Sprintf("  ... %s; muster report has them all", humanize.Count(more, "line"))}, lines[len(lines)-end:])
	}
	return lines
}
