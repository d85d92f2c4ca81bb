package migratecmd

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// printDeniedReads ends a dry run that has found no blocker, but was not allowed to read all that a start checks.
func (m *migration) printDeniedReads(file plan.File, denied []string) {
	for _, what := range denied {
		console.PrintAdvice(m.s.Out, m.s.Width(), "unknown", what)
	}
	fmt.Fprintf(m.s.Out, "No blockers found, but some checks could not run. %s To start with credentials that allow them: %s\n", nothingChanged, m.startCommand(file))
}
