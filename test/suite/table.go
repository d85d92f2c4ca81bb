package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

const (
	tableFile   = "test/e2e/results.tsv"
	tableHeader = "scenario\tlast pass\tcommit\tproduct code\tduration\tfailed since"
	// noPass is the last pass of a scenario for which none is recorded, and none is every other field without a value.
	noPass, none = "not recorded", "-"
)

// A row is what the table says about one scenario.
type row struct {
	scenario string
	// The date, the commit, the digest of the product code and the duration of the last pass.
	passed, commit, product, took string
	// failedSince has the date and the commit of the latest failure after that pass.
	failedSince string
}

func (r row) String() string {
	return strings.Join([]string{r.scenario, r.passed, r.commit, r.product, r.took, r.failedSince}, "\t")
}

// isProven reports whether the scenario's latest run has passed, on the product code with a digest.
func (r row) isProven(digest string) bool { return r.product == digest && r.failedSince == none }

// A table has a row for each scenario.
type table []row

func readTable() (table, error) {
	data, err := os.ReadFile(tableFile)
	if err != nil {
		return nil, err
	}
	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	if lines[0] != tableHeader {
		return nil, fmt.Errorf("%s:1: want the header %q", tableFile, tableHeader)
	}
	var t table
	for i, line := range lines[1:] {
		f := strings.Split(line, "\t")
		if want := strings.Count(tableHeader, "\t") + 1; len(f) != want {
			return nil, fmt.Errorf("%s:%d: the row has %d fields, want %d", tableFile, i+2, len(f), want)
		}
		t = append(t, row{f[0], f[1], f[2], f[3], f[4], f[5]})
	}
	return t, nil
}

// find returns a scenario's row. A scenario that the table lacks has no recorded pass.
func (t table) find(scenario string) row {
	if i := slices.IndexFunc(t, func(r row) bool { return r.scenario == scenario }); i >= 0 {
		return t[i]
	}
	return row{scenario, noPass, none, none, none, none}
}

// updateRow changes or adds one row of the file. It reads the file again, since someone may have edited it during a scenario.
func updateRow(scenario string, change func(*row)) error {
	t, err := readTable()
	if err != nil {
		return err
	}
	updated := t.find(scenario)
	change(&updated)
	lines := []string{updated.String()}
	for _, r := range t {
		if r.scenario != scenario {
			lines = append(lines, r.String())
		}
	}
	slices.Sort(lines)
	const partial = tableFile + ".partial"
	if err := os.WriteFile(partial, []byte(tableHeader+"\n"+strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	return os.Rename(partial, tableFile)
}
