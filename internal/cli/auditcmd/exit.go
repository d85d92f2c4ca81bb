package auditcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// failOnBlocker is the value of --fail-on with which the audit exits with 0 if [verdict.Verdict.CanStart].
const failOnBlocker = "blocker"

// outcome returns the error that sets the exit code, and a note for people if the report does not explain that code.
func (o auditOptions) outcome(v verdict.Verdict, readErr error) (note string, err error) {
	switch {
	case o.failOn == failOnBlocker:
		return outcomeOfVerdict(v)
	case o.failOn == "none" || readErr != nil:
		return "", readErr
	}
	failing := v.Report.UnacceptedFindings(audit.Severity(o.failOn))
	if len(failing) == 0 {
		return "", nil
	}
	return explainExitCode(failing, o.failOn), console.ErrFound
}

// outcomeOfVerdict is the outcome of --fail-on blocker. What is known comes before what could not be read.
func outcomeOfVerdict(v verdict.Verdict) (note string, err error) {
	switch {
	case v.CanStart():
		return "", nil
	case len(v.Blockers) > 0 || v.Report.Run != nil:
		return "", console.ErrFound
	case len(v.Unread) > 0:
		return "", fmt.Errorf("it is unknown whether a migration can start: %s", v.Unread[0])
	case v.Report.ByHand:
		return "The exit code is 3 because Muster cannot run this migration itself (--fail-on blocker).", console.ErrFound
	}
	return "The exit code is 3 because there is nothing to migrate (--fail-on blocker).", console.ErrFound
}

// explainExitCode says why the audit exits with 3 although nothing blocks the migration; empty in any other case. failing are the
// findings at or above the severity failOn.
func explainExitCode(failing []audit.Finding, failOn string) string {
	if len(failing) == 0 || slices.ContainsFunc(failing, audit.Finding.IsBlocker) {
		return ""
	}
	ids := lists.Map(failing, func(f audit.Finding) string { return f.ID })
	slices.Sort(ids)
	ids = slices.Compact(ids)
	outlook := "These are not blockers, and the migration removes them."
	switch remains := slices.ContainsFunc(failing, func(f audit.Finding) bool { return f.ResolvedBy == audit.Unresolved }); {
	case len(ids) == 1 && remains:
		outlook = "It is not a blocker."
	case len(ids) == 1:
		outlook = "It is not a blocker, and the migration removes it."
	case remains:
		outlook = "These are not blockers."
	}
	return fmt.Sprintf("The exit code is 3 because of %s (--fail-on %s). %s", strings.Join(ids, ", "), failOn, outlook)
}
