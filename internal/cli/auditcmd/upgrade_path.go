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

// printUpgradePath prints the kOps and Kubernetes upgrade stages, their prerequisites, and their shared commands.
func printUpgradePath(w io.Writer, width int, path *upgrade.Path) {
	if path == nil || len(path.Stages) == 0 {
		return
	}
	fmt.Fprintf(w, "\nUPGRADE PATH   %s\n", humanize.Count(len(path.Stages), "stage"))
	console.FoldRowsTo(w, [][]string{{audit.PathInstructions}}, width)
	fmt.Fprintln(w)
	console.FoldRowsTo(w, upgradeStageRows(path.Stages), width)
	for heading, commands := range audit.UpgradeCommands(path) {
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
			rows = append(rows, []string{number, s.KopsVersion, kubernetes, "", "nothing"})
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
