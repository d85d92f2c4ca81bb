package migratecmd

import (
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
	return console.Findings{Err: fmt.Errorf("%s\n%s", r.Why, rows)}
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
	what := map[journal.Direction]string{journal.Back: "the rollback ", journal.Abort: "the abort "}[cfg.Direction] + r.Ended
	if r.StepID != "" {
		what += fmt.Sprintf(" in step %d (%s)", r.StepNumber, r.StepID)
	}
	if r.Outage != nil {
		return errors.New(what + ": " + why + "\n" + o.describeOutage(r, cfg))
	}
	var rows runstate.Rows
	rows.Add("State", r.State...)
	if r.KeptLock {
		rows.Add("Lock", keptLockNotice)
	}
	if len(r.Changed) > 0 {
		rows.Add("Fix", "undo that change and resume, or abort and make a new plan")
	}
	rows = append(rows, "")
	rows.AddCommands("inspect", o.inspectCommands(r)...)
	rows.AddCommands("resume", o.resumeCommand(cfg.Direction))
	if r.CanRollBack {
		rows.Add("roll back", o.commands().PreviewRollback())
	}
	if len(r.Changed) > 0 && cfg.Direction != journal.Abort {
		rows.AddCommands("abort", o.Shell().Muster("reconcile abort").Add("--yes"))
	}
	return errors.New(what + ": " + why + "\n" + rows.String())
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
