package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/test/e2e"
	"github.com/muster-dev/muster/test/matrix"
)

// A passage is a part of a page that is written from the results. It stands between the lines <!--NAME--> and <!--/NAME-->.
type passage struct {
	page, name string
	text       func(sources) string
}

// sources are what the passages are written from.
type sources struct {
	results     tested.Results
	recommended recommendation
}

func readSources() (s sources, err error) {
	if s.results, err = readResults(); err != nil {
		return s, err
	}
	s.recommended, err = readRecommendation()
	return s, err
}

var passages = []passage{
	{"README.md", "tested", summarize},
	{"README.md", "install", describeInstall},
	{"docs/tested.md", "commit", describeCommit},
	{"docs/tested.md", "matrix", tabulateMatrix},
	{"docs/tested.md", "release-suite", tabulateReleaseSuite},
	{"docs/tested.md", "other-scenarios", tabulateOtherScenarios},
}

func writePages() error {
	s, err := readSources()
	if err != nil {
		return err
	}

	for _, p := range passages {
		old, err := os.ReadFile(p.page)
		if err != nil {
			return err
		}
		text, err := p.insert(string(old), s)
		if err != nil {
			return err
		}
		if err := replaceFile(p.page, text); err != nil {
			return err
		}
	}
	return nil
}

// insert returns the text of a page with the passage written anew.
func (p passage) insert(page string, s sources) (string, error) {
	begin, end := "<!--"+p.name+"-->\n", "<!--/"+p.name+"-->\n"
	before, rest, _ := strings.Cut(page, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("%s lacks the lines %q and %q", p.page, begin, end)
	}
	return before + begin + p.text(s) + "\n" + end + after, nil
}

var cloudNames = map[cluster.Cloud]string{
	cluster.AWS: "AWS", cluster.Azure: "Azure", cluster.DigitalOcean: "DigitalOcean", cluster.GCE: "GCE",
	cluster.Hetzner: "Hetzner", cluster.OpenStack: "OpenStack", cluster.Scaleway: "Scaleway",
}

// distinct returns the values that a field has in the passing results that a filter accepts, sorted.
func distinct(results tested.Results, accepts func(tested.Result) bool, field func(tested.Result) string) (values []string) {
	for _, r := range results {
		if r.IsPassing() && accepts(r) {
			values = append(values, field(r))
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// summarize returns README's paragraph.
func summarize(s sources) string {
	results := s.results
	isRow := func(r tested.Result) bool { return r.Nodes == tested.FakeNodes }
	return fmt.Sprintf("**Muster has not yet run in a real cloud account,** so try it on a copy of your cluster first. With the real kOps, it has\n"+
		"[passed %s](docs/tested.md) from kOps %s, on %s.\n",
		humanize.Count(len(distinct(results, isRow, func(r tested.Result) string { return r.Test })), "test migration"),
		strings.Join(distinct(results, isRow, func(r tested.Result) string { return r.Cluster.FirstKops }), " and "),
		humanize.Count(len(distinct(results, isRow, func(r tested.Result) string { return r.Cluster.Cloud })), "emulated cloud"))
}

const patchHeading = "Last pass with kOps"

// patchOf returns a test's cell in the column [patchHeading].
func (s sources) patchOf(test string) string { return cmp.Or(s.results.Find(test).Kops, "-") }

func tabulateMatrix(s sources) string {
	t := newTable("Cluster", "Control-plane nodes", "kOps", "Result", patchHeading)
	for _, r := range slices.SortedFunc(slices.Values(matrix.Rows), compareRows) {
		t.add(describeRow(r), strconv.Itoa(r.ControlPlaneNodes), r.FirstKops+" to "+r.LastKops, s.describeResult(r.Name), s.patchOf(r.Name))
	}
	return t.String()
}

func compareRows(a, b matrix.Row) int {
	return cmp.Or(cmp.Compare(a.Cloud, b.Cloud), cmp.Compare(a.Name, b.Name))
}

func describeRow(r matrix.Row) string {
	words := []string{cloudNames[r.Cloud], string(r.Balancer), r.With}
	if r.Terraform {
		words = slices.Insert(words, 1, "Terraform")
	}
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), ", ")
}

func tabulateReleaseSuite(s sources) string {
	t := newTable("What happens", "Result", patchHeading)
	for _, scenario := range e2e.ReleaseSuite {
		t.add(scenario.Description, s.describeResult(scenario.Name), s.patchOf(scenario.Name))
	}
	return t.String()
}

func tabulateOtherScenarios(s sources) string {
	t := newTable("What happens", "Result", patchHeading)
	for _, scenario := range e2e.OutsideTheSuite {
		t.add(scenario.Description, describeLatest(s.results.Find(scenario.Name)), s.patchOf(scenario.Name))
	}
	return t.String()
}

// describeLatest returns the result of a test's latest run, on whichever commit.
func describeLatest(r tested.Result) string {
	switch {
	case r.FailedSince != "":
		return "**failed**"
	case r.Passed == "":
		return "not run"
	}

	return "passed"
}

// A table is a table in Markdown.
type table struct{ strings.Builder }

func newTable(headings ...string) *table {
	t := new(table)
	t.add(headings...)
	t.WriteString(strings.Repeat("|---", len(headings)) + "|\n")
	return t
}

func (t *table) add(cells ...string) { t.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
