package migratecmd

import (
	"errors"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// addLaterChecks adds to a verdict with blockers what a dry run would find after their fixes, so that all can be fixed in one round. It
// adds nothing if those checks cannot be made. They then come again, and say why.
func (m *migration) addLaterChecks(v *verdict.Verdict, runs int) {
	if !v.CanPreviewDespiteBlockers() {
		return
	}

	unbegun := runner.History{Plan: plan.NewFile(v.Plan, v.Facts), Runs: runs}
	r, err := m.openRun(m.cmd, m.s, runner.Request{History: unbegun, Store: m.store, Direction: journal.Forward, DryRun: true, Verdict: v})
	if blocked, ok := errors.AsType[*runner.BlockedError](err); ok {
		*v = blocked.Verdict
	}
	if r.Runner == nil {
		return
	}
	defer r.Close()

	if checked := r.Verdict(); checked != nil && len(checked.Blockers) > 0 {
		*v = *checked
	}
}

// printEntries prints the entries for --accept of a verdict's blockers, unless the output is JSON. v may be nil.
func (o *reconcileOptions) printEntries(s console.Streams, v *verdict.Verdict) {
	if v != nil && o.output != "json" {
		findings.PrintEntries(s.Out, v.Blockers, o.verbose)
	}
}
