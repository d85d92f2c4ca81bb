package findings

import (
	"fmt"
	"io"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// separateInstances returns the findings about what instances have and new ones would lack, apart from the others.
func separateInstances(all []audit.Finding) (ofInstances, others []audit.Finding) {
	for _, f := range all {
		if f.Row.Kind != "" && f.Accepted == nil {
			ofInstances = append(ofInstances, f)
		} else {
			others = append(others, f)
		}
	}

	return ofInstances, others
}

// printInstances prints findings about instances as one table, and then their fixes.
func printInstances(w io.Writer, width int, found []audit.Finding) {
	if len(found) == 0 {
		return
	}

	label := found[0].ID
	if !found[0].IsBlocker() {
		label += "  " + string(found[0].Severity)
	}
	console.PrintAdvice(w, width, label, "New nodes would lack what was attached to the running instances, or set on them:")
	console.FoldRowsTo(w, append([][]string{{"SUBJECT", "INSTANCES", "WHAT"}}, instanceRows(found)...), width)

	// The commands that have the same introduction follow it together.
	var introductions []string
	commands := map[string][]string{}
	for _, f := range found {
		introduction, command, rest := shell.CutCommand(f.Next)
		if command == nil || rest != "" {
			introduction, command = string(f.Row.Kind)+": "+f.Next, nil
		}
		introductions = lists.Union(introductions, []string{introduction})
		commands[introduction] = append(commands[introduction], command...)
	}

	for _, introduction := range introductions {
		console.PrintAdvice(w, width, "fix:", introduction)
		for _, command := range commands[introduction] {
			fmt.Fprintln(w, "          "+command)
		}
	}
}

// mostRowsOfAKind bounds the table, which would otherwise have a row for each instance group.
const mostRowsOfAKind = 3

// instanceRows returns a row for each finding, or one for all of a kind if they are many. The findings are sorted by subject.
func instanceRows(found []audit.Finding) (rows [][]string) {
	for len(found) > 0 {
		kind := found[0].Row.Kind
		end := slices.IndexFunc(found, func(f audit.Finding) bool { return f.Row.Kind != kind })
		if end < 0 {
			end = len(found)
		}
		ofKind := found[:end]
		found = found[end:]

		if len(ofKind) <= mostRowsOfAKind {
			for _, f := range ofKind {
				rows = append(rows, []string{f.Subject, f.Row.Instances, f.Row.What})
			}
			continue
		}

		var what []string
		for _, f := range ofKind {
			what = lists.Union(what, []string{f.Row.What})
		}
		rows = append(rows, []string{fmt.Sprintf("%s and %s more", ofKind[0].Subject, humanize.Thousands(len(ofKind)-1)), "", humanize.FirstFew(what, "; ")})
	}

	return rows
}
