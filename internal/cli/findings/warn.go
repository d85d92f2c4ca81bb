package findings

import (
	"io"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// Warn says what a verdict has that its plan does not show. A plan's proof is about the order of its steps, so it exists, and can be
// run, even if a node would not join today.
func Warn(w io.Writer, v verdict.Verdict) {
	r := v.Report
	if v.Plan.Refused != nil || len(v.Upgrade.Blockers) > 0 { // which the caller prints
		if note := r.MissingKopsNote(v.Upgrade.Blockers); note != "" {
			console.Warnf(w, "%s", note)
		}
		return
	}
	shown, _ := audit.Abridge(r.Findings) // the verdict below counts all
	for _, f := range shown {
		if f.IsBlocker() && f.ID != audit.NoLoadBalancer || f.ID == "MU506" && r.DropsHosts(f.Subject) {
			console.Warnf(w, "%s: %s (%s); see %s", f.Subject, f.Title, f.Observed, ExplainCommand(f))
		}
	}
	lines := r.VerdictLines()
	if !v.Problem.Migrates() || len(v.Blockers) == 0 && r.Run == nil {
		lines = lines[1:]
	}
	for _, line := range lines {
		console.Warnf(w, "%s", line)
	}
}
