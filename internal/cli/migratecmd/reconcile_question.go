package migratecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// printFacts prints what stands above the question whether a run shall go on. What speaks against that, or is urgent, comes last.
func (v statusView) printFacts(w io.Writer) {
	v.printHeadline(w)
	prompt, awaitsApproval := v.at.record.ApprovalPrompt()
	awaitsApproval = awaitsApproval && v.State == journal.StateAwaitingApproval
	var rows runstate.Rows
	switch {
	case len(v.Stop.Workloads) > 0: // their table needs the room
		rows.Add("Current", console.Cell(v.Step))
		rows.Add("Reason", lists.Map(v.Reasons(), console.Cell)...)
		if v.Rollback != nil {
			rows.Add("Rollback", v.Rollback.Summary())
		}
	case !awaitsApproval:
		rows = v.StepRows()
	}

	rows = slices.Concat(rows, v.OutageRows(), v.RequestRows())
	if len(rows) > 0 {
		fmt.Fprintln(w, rows)
	}

	if awaitsApproval {
		printBriefing(w, prompt.Briefing(v.at.hints))
	} else if stop := v.Stop.String(); stop != "" {
		table := runstate.WorkloadTable{Workloads: v.Stop.Workloads, AsOf: v.Stop.CountedAt, Kubectl: v.at.kubectl}
		fmt.Fprintf(w, "\n%s\n", joinParagraphs(table.String(), stop))
	}

	fmt.Fprintln(w)
}

func (v statusView) printHeadline(w io.Writer) {
	v.Progress = "" // what follows names the step
	fmt.Fprintf(w, "%s: %s\n", v.at.status.Cluster, v.Summary())
}

func printBriefing(w io.Writer, b runstate.Briefing) {
	const width = 80
	fmt.Fprintf(w, "%s\n\n%s\n", b.Done, strings.Join(append(b.Next, b.Meanwhile...), "\n"))
	fmt.Fprintln(w, "\nCheck this first. You can answer days later.")

	for _, text := range b.CheckFirst {
		console.PrintAdvice(w, width, "-", text)
	}

	for _, text := range b.Warnings {
		console.PrintAdvice(w, width, "!", text)
	}
}
