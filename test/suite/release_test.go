//go:build unix

package main

import (
	"io"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/test/e2e"
	"github.com/muster-dev/muster/test/matrix"
)

// wantDispatch runs a command as make does, checks its verdict, and returns its output.
func (r repository) wantDispatch(wantPassed bool, args ...string) string {
	r.Helper()
	var out strings.Builder
	if passed, err := dispatch(r.Context(), suite{release: true, out: &out}, args); err != nil || passed != wantPassed {
		r.Fatalf("%s: passed is %t, and the error is %v; want %t\n%s", args[0], passed, err, wantPassed, &out)
	}
	return out.String()
}

func TestAReleaseNeedsEveryPassOnItsProductCode(t *testing.T) {
	r := newRepository(t)
	r.wantDispatch(true, "matrix")
	if out := r.wantDispatch(false, "check"); strings.Count(out, "has no recorded pass; run make release-suite") != len(e2e.ReleaseSuite) {
		t.Errorf("without the release suite, the check says:\n%s", out)
	}
	for _, s := range e2e.ReleaseSuite {
		r.wantDispatch(true, "scenarios", s.Name)
	}
	r.commit()
	r.wantDispatch(true, "check")

	row := matrix.Rows[0].Name
	for want, change := range map[string]func(){
		row + " has no recorded pass; run make matrix": func() {
			results, err := readResults()
			r.must(err)
			r.write(resultsFile, results.Without(row).String())
		},
		row + " has failed on 2027-01-05": func() {
			r.must(updateResult(row, func(r *tested.Result) { r.FailedSince = "2027-01-05 0123abcd" }))
		},
		row + " has last passed on other product code": func() { r.edit("lib/lib.go") },
	} {
		change()
		if out := r.wantDispatch(false, "check"); !strings.Contains(out, want) {
			t.Errorf("the check does not say %q:\n%s", want, out)
		}
		r.git("reset", "--hard")
	}
}

func TestTheMatrixRepeatsOnlyTheRowsThatHaveNotPassed(t *testing.T) {
	r := newRepository(t)
	fails, runsNothing := matrix.Rows[0].Name, matrix.Rows[1].Name
	r.write("bin/"+fails+".sh", "exit 1")
	r.write("bin/"+runsNothing+".sh", "exit 0")
	r.wantDispatch(false, "matrix")
	if n := strings.Count(r.read("docs/tested.md"), "**failed**"); n != 2 {
		t.Errorf("the page has %d failures, want 2:\n%s", n, r.read("docs/tested.md"))
	}

	r.write("bin/"+fails+".sh", "")
	r.write("bin/"+runsNothing+".sh", "")
	r.write("bin/ran", "")
	r.wantDispatch(true, "matrix")
	if ran := strings.Fields(r.read("bin/ran")); len(ran) != 2 {
		t.Errorf("the second call has run %q", ran)
	}
	want := tested.Cluster{Cloud: "gce", Executor: "kops", FirstKops: "1.35", Steps: "scrub"}
	if got := r.result(fails); !got.IsPassing() || got.Nodes != tested.FakeNodes || got.Cluster != want {
		t.Errorf("the result is %+v", got)
	}
	for page, text := range map[string]string{
		"README.md":      "from kOps 1.35, on 1 emulated cloud.\n\n<!--/tested-->\nAfter.",
		"docs/tested.md": "| GCE | 3 | 1.35 to 1.36 | passed |",
	} {
		if !strings.Contains(r.read(page), text) {
			t.Errorf("%s lacks %q:\n%s", page, text, r.read(page))
		}
	}
}

func TestAnUnknownCommandOrRowIsAnError(t *testing.T) {
	newRepository(t)
	for _, args := range [][]string{nil, {"migrate-3"}, {"matrix", "("}, {"matrix", "no-such-row"}, {"commit", "everything"}} {
		if passed, err := dispatch(t.Context(), suite{out: io.Discard}, args); passed || err == nil {
			t.Errorf("%q: passed is %t, and the error is %v", args, passed, err)
		}
	}
}
