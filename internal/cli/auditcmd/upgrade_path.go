package auditcmd

import (
	"fmt"
	"io"
	"strconv"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/humanize"
)

// printUpgradePath prints the kOps and Kubernetes upgrade stages, their prerequisites, their shared commands, and
// the alternatives.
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

func printStages(w io.Writer, width int, path *upgrade.Path) {
	fmt.Fprintf(w, "\nUPGRADE PATH   %s\n", humanize.Count(len(path.Stages), "stage"))
	console.FoldRowsTo(w, [][]string{{audit.PathInstructions}}, width)
	fmt.Fprintln(w)
	console.FoldRowsTo(w, upgradeStageRows(path.Stages), width)
	for heading, commands := range path.CommandPatterns {
		fmt.Fprintf(w, "\n  %s\n", heading)
		for _, command := range commands {
			fmt.Fprintf(w, "    %s\n", command) // not folded, so that it can be copied
		}
	}
}

func upgradeStageRows(stages []upgrade.Stage) [][]string {
	rows := [][]string{{"STAGE", "KOPS", "KUBERNETES", "", "FIRST"}}
	for i, s := range stages {
		number, kubernetes := strconv.Itoa(i+1), console.Cell(s.KubernetesVersion)
		if len(s.First) == 0 {
			rows = append(rows, []string{number, s.KopsVersion, kubernetes, "", "nothing known"})
		}
		for j, p := range s.First {
			row := []string{"", "", "", "-", console.Cell(p.Text)}
			if j == 0 {
				copy(row, []string{number, s.KopsVersion, kubernetes})
			}
			rows = append(rows, row)
		}
	}
	return rows
}
