package migratecmd

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const (
	nothingChanged   = "Nothing was changed."
	lacksPermissions = "the kubeconfig's user lacks permissions (see above)"
)

// verdict returns the last line of a dry run, and whether the run can start.
func (d dryRun) verdict() (line string, ready bool) {
	tally := d.countChecksByVerdict()
	if problems := d.problems(tally); len(problems) > 0 {
		return fmt.Sprintf("Not ready: %s. %s", strings.Join(problems, ", "), nothingChanged), false
	}

	line = nothingChanged
	if d.shadow {
		line = fmt.Sprintf("Ready: no check failed (%d pass, %d not yet). %s", tally.passed, tally.notYet, line)
	}
	if d.Denied != "" { // a pipeline may check a migration with read-only credentials, so it stays ready
		line = "The run needs other credentials: " + lacksPermissions + ". " + line
	}

	if len(d.Failing) > 0 {
		line = "The cluster does not pass validation (see above). " + line
	}

	return line + " " + d.nextCommand(), true
}

// checkTally counts the results of checks.
type checkTally struct{ passed, notYet, failed, unknown int }

func (d dryRun) countChecksByVerdict() (t checkTally) {
	var all []reconcile.PreviewGate
	for _, c := range d.Checks {
		all = append(all, reconcile.PreviewGate{GateResult: c})
	}

	for _, s := range d.Steps {
		all = append(all, stepChecks(s)...)
	}

	for _, g := range all {
		switch {
		case g.NotYet:
			t.notYet++
		case g.Verdict == journal.Pass:
			t.passed++
		case g.Verdict == journal.Fail:
			t.failed++
		default:
			t.unknown++
		}
	}

	return t
}

// problems returns what keeps the run from starting, or would stop it.
func (d dryRun) problems(t checkTally) (all []string) {
	add := func(applies bool, problem string) {
		if applies {
			all = append(all, problem)
		}
	}

	add(len(d.Missing) > 0, console.Count(len(d.Missing), "requirement is", "requirements are")+" missing")
	add(d.Denied != "" && d.Direction == journal.Back, lacksPermissions)
	add(t.failed > 0, humanize.Count(t.failed, "check")+" failed")
	add(t.unknown > 0, humanize.Count(t.unknown, "check")+" could not be evaluated")
	add(len(d.Changed) > 0, "something else has changed the cluster")
	add(len(d.Steps) > 0 && d.Steps[0].Unknown != "", "the next step cannot be previewed")
	add(d.Control.Paused != nil && d.Control.Abort == nil, "the run is paused")

	return all
}

// nextCommand says what to type to do what the dry run shows.
func (d dryRun) nextCommand() string {
	how := "add --yes."
	switch {
	case d.shadow:
		how = "use --yes instead of --shadow."
	case d.hasDryRunFlag && d.wouldAsk:
		how = "leave out --dry-run."
	case d.hasDryRunFlag:
		how = "use --yes instead of --dry-run."
	}

	switch {
	case d.Direction == journal.Abort || d.Control.Abort != nil:
		return "To abort the run, " + how
	case d.Direction == journal.Back:
		return "To roll back, " + how
	}

	next := d.Steps[0]
	lacksApproval := next.NeedsApproval && !next.Approved
	switch {
	case next.Number == 1 && !next.Begun:
		return "To start, " + how
	case lacksApproval && !next.Begun:
		return fmt.Sprintf("Step %d waits for approval: %s", next.Number, runstate.Commands{Target: d.cfg.Shell}.Approve(next.Number))
	}
	return "To resume, " + how
}
