//go:build unix

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/test/e2e"
	"github.com/muster-dev/muster/test/matrix"
)

// passEverything runs the matrix and the release suite.
func (r repository) passEverything() {
	r.Helper()
	r.wantDispatch(true, "matrix")
	for _, s := range e2e.ReleaseSuite {
		r.wantDispatch(true, "scenarios", s.Name)
	}
}

// wantPage checks that a page has some phrases.
func (r repository) wantPage(page string, phrases ...string) {
	r.Helper()
	for _, phrase := range phrases {
		if !strings.Contains(r.read(page), phrase) {
			r.Errorf("%s lacks %q:\n%s", page, phrase, r.read(page))
		}
	}
}

// wantNoCommit runs a command that has to refuse for some reason.
func (r repository) wantNoCommit(reason string, args ...string) {
	r.Helper()
	before := r.git("rev-parse", "HEAD")

	out := r.wantDispatch(false, args...)
	if !strings.Contains(out, reason) || r.git("rev-parse", "HEAD") != before {
		r.Errorf("want no commit, because %s; the output is:\n%s", reason, out)
	}
}

func TestREADMEInstallsTheCommitThatHasTheResults(t *testing.T) {
	r := newRepository(t)
	r.wantDispatch(true, "matrix")
	r.wantNoCommit("has no recorded pass", "commit")
	r.wantPage("README.md", "No commit has yet passed", "\n    "+installCommand+"main\n")

	r.passEverything()
	r.edit("lib/lib_test.go")
	r.wantDispatch(true, "commit")

	installed := r.git("rev-parse", "--short=12", "HEAD~")
	r.wantPage("README.md", "on whose code all", "\n    "+installCommand+installed+"\n")
	if r.git("show", installed+":"+resultsFile) != strings.TrimSpace(r.read(resultsFile)) {
		t.Error("the commit that README installs lacks the results")
	}
	if status := r.git("status", "--porcelain"); status != "M lib/lib_test.go" {
		t.Errorf("the changes that are not committed are %q", status)
	}
	r.wantDispatch(true, "check")

	for _, commit := range []string{installed, "HEAD"} {
		committed, err := time.Parse(time.RFC3339, r.git("show", "--no-patch", "--format=%cI", commit))
		r.must(err)

		want := tested.Stamp{Committed: committed, Product: r.product().digest}.String()
		if got := r.git("show", commit+":"+stampFile) + "\n"; got != want {
			t.Errorf("the stamp of %s is %q, want %q", commit, got, want)
		}
	}

	page := r.read("docs/tested.md")
	commitsAndDates := regexp.MustCompile(`\b[0-9a-f]{8,}\b|\d{4}-\d\d-\d\d`).FindAllString(page, -1)
	if len(commitsAndDates) != 2 || commitsAndDates[0] != installed {
		t.Errorf("docs/tested.md names %q, want one commit and one date", commitsAndDates)
	}
	for _, test := range releaseTests() {
		if strings.Contains(page, test.name) {
			t.Errorf("docs/tested.md names the test %s", test.name)
		}
	}
}

func TestLaterResultsLeaveTheCommitAndShowAFailure(t *testing.T) {
	r := newRepository(t)
	r.passEverything()
	r.wantDispatch(true, "commit")
	readme, name := r.read("README.md"), e2e.ReleaseSuite[0].Name

	r.edit("lib/lib.go")
	r.commit()
	r.wantDispatch(true, "scenarios", name)
	if r.read("README.md") != readme {
		t.Errorf("a pass on later code has changed README:\n%s", r.read("README.md"))
	}

	r.write("bin/"+e2e.ReleaseSuite[1].Name+".sh", fails)
	r.wantDispatch(false, "scenarios", e2e.ReleaseSuite[1].Name)
	r.wantPage("README.md", "In later runs, 1 test failed.")
	r.wantPage("docs/tested.md", "| passed; **failed** in a later run |")
}

func TestREADMESaysWhatWasNotRepeatedAfterAFix(t *testing.T) {
	r := newRepository(t)
	r.passEverything()
	repeated := e2e.ReleaseSuite[0].Name
	r.must(updateResult(repeated, func(r *tested.Result) { r.FailedSince = "2027-01-05 0123abcd" }))

	r.edit("lib/lib.go")
	if _, err := commitResults(t.Context(), new(strings.Builder), true); err == nil {
		t.Error("results were committed with product code that is not")
	}

	r.commit()
	r.wantNoCommit(repeated+" has failed", "commit", "partial")

	r.wantDispatch(true, "scenarios", repeated)
	r.wantNoCommit("has last passed on other product code", "commit")
	r.wantDispatch(true, "commit", "partial")

	r.wantPage("README.md", installCommand+r.git("rev-parse", "--short=12", "HEAD~"),
		fmt.Sprintf("were not repeated:\n%d tests with fake nodes, and %d tests with real nodes.", len(matrix.Rows), len(e2e.ReleaseSuite)-1))
	r.wantPage("docs/tested.md", e2e.ReleaseSuite[0].Description+" | passed |", e2e.ReleaseSuite[1].Description+" | passed before the last fixes |")

	r.edit("lib/lib.go")
	r.commit()
	r.wantNoCommit("no test has passed on this product code", "commit", "partial")
}
