package auditcmd

import (
	"fmt"
	"io"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
)

// printUpgradePath prints the kOps and Kubernetes upgrade stages, their prerequisites, their commands, and the alternatives.
func printUpgradePath(w io.Writer, width int, path *upgrade.Path) {
	if path == nil {
		return
	}
	if len(path.Stages) > 0 {
		printStages(w, width, path)
	}
	if len(path.Alternatives) > 0 {
		fmt.Fprintln(w, "\nALTERNATIVES")
	}
	for _, text := range path.Alternatives {
		console.PrintAdvice(w, width, "-", text)
	}
}

// printStages indents commands by six spaces or more, and prose by less.
func printStages(w io.Writer, width int, path *upgrade.Path) {
	fmt.Fprintf(w, "\nUPGRADE PATH   %s\n", path.Length())
	for _, paragraph := range path.Instructions() {
		console.FoldRowsTo(w, [][]string{{console.Cell(paragraph)}}, width)
		fmt.Fprintln(w)
	}

	sections := path.Sections()
	rows := [][]string{{"STAGE", "KOPS", "KUBERNETES", "TESTED"}}
	for _, s := range sections {
		rows = append(rows, []string{s.Label, s.Kops, console.Cell(s.Kubernetes), s.Tested})
	}
	console.FoldRowsTo(w, rows, width)

	for _, s := range sections {
		fmt.Fprintf(w, "\n  %s\n", console.Cell(s.Heading))
		for _, step := range s.Steps {
			console.FoldRowsTo(w, [][]string{{"-", console.Cell(step.Text)}}, width)
			for _, line := range step.Lines {
				fmt.Fprintf(w, "       %s\n", line) // not folded, so that it can be copied
			}
		}
	}
}
