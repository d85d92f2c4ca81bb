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

// cautionsAboutDecisions sums up the account with which a migration would begin. What it destroys has a caution of its own.
func (m *migration) cautionsAboutDecisions(a runstate.Account) (all []caution) {
	destroyed := a.Destroyed()
	a.GivenUp = a.Changed()

	if !a.IsZero() {
		all = append(all, m.cautionAboutChanges(a))
	}
	if len(destroyed) > 0 {
		all = append(all, cautionAboutDestruction(destroyed))
	}

	return all
}

// cautionAboutDestruction names what ends with the old nodes. The acceptances may be days old, and another person's.
func cautionAboutDestruction(destroyed []runstate.Decision) caution {
	names := lists.Map(destroyed, func(d runstate.Decision) string { return humanize.Line(d.Name()) })
	reasons := lists.Map(destroyed, func(d runstate.Decision) string {
		return fmt.Sprintf("%s (reason: %s)", humanize.Line(d.Name()), humanize.Line(d.Reason))
	})

	return caution{
		severity: audit.Critical, staysOnScreen: true,
		text:    "The migration DESTROYS " + humanize.FirstFew(names, ", "),
		details: "As accepted, the migration destroys the following, and no rollback brings it back: " + strings.Join(reasons, "; ") + ".",
	}
}

// cautionAboutChanges sums up what updates keep and change. Its details name everything, unless the operator has just decided it all in
// answers to questions.
func (m *migration) cautionAboutChanges(a runstate.Account) caution {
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
	if len(m.accept) > 0 {
		c.details = strings.Join(a.Lines(0), " ")
	}

	return c
}
