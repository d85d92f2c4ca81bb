package migratecmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// printAccount names what the operator has kept and given up.
func printAccount(w io.Writer, width int, a runstate.Account) {
	for _, line := range a.Lines(runstate.MostOnAScreen) {
		fmt.Fprintln(w, strings.Join(console.FillParagraph(line, width), "\n"))
	}
}

// restoreEditsTasks returns the task of making the edits again that a run has undone; none if it has undone none.
func (f *runFlags) restoreEditsTasks(a runstate.Account, run string) []task {
	if !a.HasEditsToRestore() {
		return nil
	}
	return []task{newTask(a.DescribeSaved(), runstate.SavedEditsCommand(f.Shell(), run))}
}

// cautionAboutDecisions sums up the account with which a migration would begin. Its details name everything, unless the operator has
// just decided it all in answers to questions.
func (m *migration) cautionAboutDecisions(a runstate.Account) caution {
	var parts []string
	if len(a.Kept) > 0 {
		specs := lists.Union(nil, lists.Map(a.Kept, func(d runstate.Decision) string { return d.Subject }))
		parts = append(parts, "Muster first edits "+humanize.Count(len(specs), "spec"))
	}

	if len(a.MadeAgain) > 0 {
		parts = append(parts, "Muster makes "+humanize.Count(len(a.MadeAgain), "edit")+" of add-ons again after each update")
	}
	if len(a.LeftAlone) > 0 {
		parts = append(parts, "updates leave "+strings.Join(a.LeftAlone, ", ")+" alone")
	}
	if len(a.GivenUp) > 0 {
		parts = append(parts, "the migration makes "+humanize.Count(len(a.GivenUp), "other change"))
	}

	c := caution{severity: audit.High, staysOnScreen: true, text: "As you have decided, " + strings.Join(parts, ", and ")}
	if m.accept != "" {
		c.details = strings.Join(a.Lines(0), " ")
	}

	return c
}
