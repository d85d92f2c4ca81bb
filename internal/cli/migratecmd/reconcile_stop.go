package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/status"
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
		stop = at.describeStop(ctx, at.status.Outage(), time.Now())
	}

	var rows runstate.Rows
	rows.AddCommands("continue", f.Shell().Muster("migrate"))
	return console.Findings{Err: errors.New(joinParagraphs("the run stays as it is", stop.String(), rows.String()))}
}

// describeInterrupt returns the last lines of a run that was interrupted.
func (o *reconcileOptions) describeInterrupt(r reconcile.Result, cfg reconcile.Config) string {
	what := "Interrupted" + describeStep(r) + ". The journal has the progress so far."
	return joinParagraphs(describeSuccessors(r.Outage), what, o.describeWorkloads(r, cfg.Direction), o.describeStop(r, cfg.Direction))
}

// describeWorkloads returns the table of the workloads with which a run has ended; empty if there are none.
func (o *reconcileOptions) describeWorkloads(r reconcile.Result, d journal.Direction) string {
	table := o.commands().WorkloadTable(r.Stop, d, o.verifiedShell())
	if time.Since(r.Stop.CountedAt) > time.Minute { // by an earlier process
		table.AsOf = r.Stop.CountedAt
	}

	return table.String()
}

// describeStop returns what ends the output of every unfinished run: how urgent that is, what to do first, and the commands.
func (o *reconcileOptions) describeStop(r reconcile.Result, d journal.Direction, inspect ...shell.Line) string {
	var rows runstate.Rows
	if r.KeptLock {
		rows.Add("Lock", keptLockNotice)
	}

	if r.Outage != nil {
		rows.Add("Outage", r.Outage.Headline())
	} else if r.Stop.Cluster != runstate.EtcdDataLost {
		rows.AddCommands("inspect", inspect...)
	}

	rows = append(rows, o.commands().WaysOn(r.Stop, d, r.CanRollBack)...)
	return joinParagraphs(r.Stop.String(), rows.String())
}

// describeSuccessors returns what is known of the new control-plane instances during an outage; empty for nil.
func describeSuccessors(o *journal.Outage) string {
	var rows runstate.Rows
	if o != nil {
		rows.Add("Successor", o.Details()...)
	}
	return rows.String()
}

// unfinishedError adds the state of the cluster to an error that has ended a run without a result, such as the loss of the lock.
func (o *reconcileOptions) unfinishedError(err error, r reconcile.Result, d journal.Direction) error {
	return fmt.Errorf("%w\n\n%s", err, joinParagraphs(o.describeWorkloads(r, d), o.describeStop(r, d, o.commands().Status())))
}

// asUnfinished returns the error of a command that has already changed the cluster, since the other exit codes promise that nothing was
// changed. A wait for the operator, and nil, stay as they are.
func asUnfinished(err error) error {
	if _, waits := errors.AsType[console.Findings](err); err == nil || waits {
		return err
	}

	return &reconcile.UnfinishedError{Err: err}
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
	return errors.New(joinParagraphs(describeCause(w, r, cfg), o.describeWorkloads(r, cfg.Direction), o.describeStop(r, cfg.Direction, o.inspectCommands(r)...)))
}

// describeCause returns where a run has stopped, and why. Long evidence goes to w.
func describeCause(w io.Writer, r reconcile.Result, cfg reconcile.Config) string {
	_, title, _ := strings.Cut(r.Step, ", ") // which the only action of a step repeats
	why, evidence, _ := strings.Cut(strings.TrimPrefix(r.Why, title+": "), "\n")
	if r.Stop.Cause == runstate.CauseWorkload && len(r.Stop.Workloads) > 0 {
		why = status.DescribeWorkloadStop(r.Stop.Workloads)
	}
	if len(r.Changed) > 0 {
		why += " (" + strings.Join(r.Changed, "; ") + ")"
	}

	const mostBelow = 2 // lines of evidence that fit on the screen with the rest
	lines := truncateEvidence(evidence)
	for _, line := range lines {
		if len(lines) <= mostBelow {
			why += "\n  " + line
		} else {
			fmt.Fprintln(w, "  "+line)
		}
	}

	if successors := describeSuccessors(r.Outage); successors != "" {
		fmt.Fprintln(w, successors)
	}

	return directionPrefix(cfg.Direction) + r.Ended + describeStep(r) + ": " + why
}

// directionPrefix returns the subject of "stopped" with its space. A migration needs none.
func directionPrefix(d journal.Direction) string {
	return map[journal.Direction]string{journal.Back: "the rollback ", journal.Abort: "the abort "}[d]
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
	more := len(lines) - begin - end
	switch {
	case evidence == "":
		return nil
	case more > 1:
		return slices.Concat(lines[:begin], []string{fmt.Sprintf("  ... %s; muster report has them all", humanize.Count(more, "line"))}, lines[len(lines)-end:])
	}

	return lines
}
