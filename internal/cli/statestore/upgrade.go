package statestore

import (
	"fmt"
	"io"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
)

// PrintUpgrade prints what to expect of the upgrade that comes with a migration, and what could not be checked.
func PrintUpgrade(w io.Writer, width int, u audit.Upgrade) {
	var rows [][]string
	for _, e := range u.Expect {
		rows = append(rows, []string{e.Topic, e.Text})
	}
	for _, text := range u.NotChecked {
		rows = append(rows, []string{"Not checked", text})
	}
	if len(rows) > 0 {
		fmt.Fprintln(w, "\nWHAT TO EXPECT")
		console.FoldRowsTo(w, rows, width)
	}
}
