package fleetcmd

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// printAuditTable prints the clusters of each store by status, then the totals and the next commands, which stay on the
// screen.
func printAuditTable(s console.Streams, rows []inventory.Row) {
	byStanding := map[inventory.Status][]inventory.Row{}
	for _, r := range rows {
		byStanding[r.Status] = append(byStanding[r.Status], r)
	}
	byStore := map[string][][]string{}
	var counts []string
	for _, standing := range inventory.Statuses() {
		for _, r := range byStanding[standing] {
			byStore[r.Store] = append(byStore[r.Store], auditTableCells(r))
		}
		if n := len(byStanding[standing]); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, standing))
		}
	}
	head := []string{"NAME", "DNS", "KOPS", "STATUS", "NODES", "TIME", "BLOCKER OR REMARK"}
	for _, url := range slices.Sorted(maps.Keys(byStore)) {
		fmt.Fprintln(s.Out, url)
		console.FoldRowsTo(s.Out, append([][]string{head}, byStore[url]...), s.Width())
		fmt.Fprintln(s.Out)
	}
	fmt.Fprintln(s.Out, strings.Join(counts, ", "))
	var next []shell.Line
	if blocked := slices.Concat(byStanding[inventory.Blocked], byStanding[inventory.Unknown]); len(blocked) > 0 {
		next = append(next, shellOf(blocked[0]).Muster("audit cluster"))
	}
	if running := byStanding[inventory.InProgress]; len(running) > 0 {
		next = append(next, shellOf(running[0]).Muster("status"))
	}
	if going := byStanding[inventory.ReadyToMigrate]; len(going) > 0 {
		quickest := slices.MinFunc(going, func(a, b inventory.Row) int { return cmp.Compare(a.Cost.Minutes, b.Cost.Minutes) })
		next = append(next, shellOf(quickest).Muster("migrate"))
	}
	if len(next) > 0 {
		fmt.Fprint(s.Out, console.Next(next...))
	}
}

// shellOf returns how a printed command names a row's cluster.
func shellOf(r inventory.Row) shell.Target {
	return (&statestore.Flags{Name: r.Name, State: r.Store}).Shell()
}

func auditTableCells(r inventory.Row) []string {
	why := r.Remark()
	if r.Error != "" && r.Error != why {
		why += "; " + r.Error
	}
	replaced, duration := r.Cost.Figures()
	cells := []string{r.Name, plan.DNSMode(r.DNSMode), r.KopsVersion, r.Status.String(), replaced, duration, why}
	for i, cell := range cells {
		cells[i] = console.Cell(cmp.Or(cell, "-"))
	}
	return cells
}

func writeAuditCSV(w io.Writer, rows []inventory.Row) error {
	records := [][]string{{"name", "store", "cloud", "topology", "kopsVersion", "ready", "standing", "replaced", "minutes", "fromSpec", "inTheWay", "error"}}
	for _, r := range rows {
		var replaced, minutes, fromSpec string
		if c := r.Cost; c != nil {
			replaced, minutes, fromSpec = strconv.Itoa(c.Replaced), strconv.Itoa(c.Minutes), strconv.FormatBool(c.FromSpec)
		}
		record := []string{r.Name, r.Store, string(r.Cloud), string(r.DNSMode), r.KopsVersion, r.ReadyWord(), string(r.Status), replaced, minutes, fromSpec, r.Blocker, r.Error}
		for i, cell := range record {
			record[i] = console.Cell(cell)
			if strings.IndexAny(strings.TrimSpace(record[i]), "=+-@") == 0 { // a spreadsheet would run it as a formula
				record[i] = "'" + record[i]
			}
		}
		records = append(records, record)
	}
	return csv.NewWriter(w).WriteAll(records)
}
