//go:build unix

package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

const fails = "echo \"e2e $name FAIL seconds=2\"; exit 1"

// wantRun runs a suite, checks its verdict and which scenarios it has run, and returns its output.
func (r repository) wantRun(s suite, names string, wantPassed bool, wantRan string) string {
	r.Helper()
	r.write("bin/ran", "")
	var out strings.Builder
	s.out = &out
	passed, err := s.run(r.Context(), scenarios(names), 1)
	if ran := strings.Join(strings.Fields(r.read("bin/ran")), " "); err != nil || passed != wantPassed || ran != wantRan {
		r.Fatalf("passed is %t, %q ran, and the error is %v; want %t and %q\n%s", passed, ran, err, wantPassed, wantRan, &out)
	}
	return out.String()
}

// wantError runs a suite that has to end with an error, and to leave the table as it was.
func (r repository) wantError(ctx context.Context, s suite, names, want string) {
	r.Helper()
	before := r.read(resultsFile)
	s.out = &strings.Builder{}
	if passed, err := s.run(ctx, scenarios(names), 1); passed || err == nil || !strings.Contains(err.Error(), want) {
		r.Errorf("passed is %t, and the error is %v; want %q", passed, err, want)
	}
	if after := r.read(resultsFile); after != before {
		r.Errorf("the table has changed:\n%s", after)
	}
}

func TestAReleaseRunsOnlyWhatHasNotPassedOnItsProductCode(t *testing.T) {
	r, release := newRepository(t), suite{release: true}
	r.write("bin/b.sh", fails)
	out := r.wantRun(release, "c-1.37 b a", false, "c-1.37 b a")
	if want := "e2e c-1.37 ok seconds=1\ne2e b FAIL seconds=2\ne2e a ok seconds=1\n"; !strings.HasSuffix(out, want) {
		t.Errorf("the output does not end with the figures:\n%s", out)
	}
	first := r.result("a")

	r.write("bin/b.sh", "")
	r.edit("lib/lib_test.go")
	second := r.commit()
	r.wantRun(release, "c-1.37 b a", true, "b")
	if a, b := r.result("a"), r.result("b"); a != first || b.Commit != second || b.Product != a.Product || b.FailedSince != "" {
		t.Errorf("the table is:\n%s", r.read(resultsFile))
	}
	r.wantRun(release, "c-1.37 b a", true, "")
	r.wantRun(suite{}, "a", true, "a")

	r.edit("lib/lib.go")
	r.commit()
	r.wantRun(release, "c-1.37 b a", true, "c-1.37 b a")
}

func TestAResultNamesItsPatchOfKopsAndProvesNothingOfALaterOne(t *testing.T) {
	r, release := newRepository(t), suite{release: true}
	for _, step := range []struct{ kops, wantRan, wantRecorded string }{
		{"1.36.0", "a", "1.36.0"},
		{"1.36.1", "a", "1.36.1"},
		{"1.36.0", "", "1.36.1"},
	} {
		r.installKops(step.kops)
		r.wantRun(release, "a", true, step.wantRan)
		if got := r.result("a").Kops; got != step.wantRecorded {
			t.Errorf("after a suite with kOps %s, the table has %s; want %s", step.kops, got, step.wantRecorded)
		}
	}
}

func TestEachResultIsWrittenBeforeTheNextScenarioBegins(t *testing.T) {
	r := newRepository(t)
	r.write("bin/b.sh", "cp "+resultsFile+" bin/seen")
	r.wantRun(suite{}, "a b", true, "a b")
	if want := (tested.Results{r.result("a")}).String(); r.read("bin/seen") != want || r.result("a").Product != r.product().digest {
		t.Errorf("the second scenario saw:\n%s", r.read("bin/seen"))
	}
}

func TestAFailureKeepsTheLastPassAndItsLogAndIsRunAgain(t *testing.T) {
	r := newRepository(t)
	r.wantRun(suite{}, "a", true, "a")
	pass, commit := r.result("a"), r.commit()
	for _, script := range []string{fails, "exit 0", "echo e2e a ok; exit 1"} {
		r.write("bin/a.sh", script)
		if out := r.wantRun(suite{release: script != fails}, "a", false, "a"); !strings.Contains(out, "\ne2e a FAIL") {
			t.Errorf("after %q the output is:\n%s", script, out)
		}
	}
	if got := r.result("a"); got.Commit != pass.Commit || !strings.HasSuffix(got.FailedSince, " "+commit+" with kOps 1.36.0") {
		t.Errorf("the row is %v", got)
	}
	if logs, _ := filepath.Glob(logDir + "/a-*.log"); len(logs) != 4 || !strings.Contains(r.read(logs[0]), "the output of a") {
		t.Errorf("the logs are %v; want one for each run", logs)
	}
}

func TestProductCodeThatIsNotCommittedIsNotRecorded(t *testing.T) {
	r := newRepository(t)
	r.edit("lib/lib.go")
	r.wantError(t.Context(), suite{release: true}, "a", "not committed: lib/lib.go")
	if out := r.wantRun(suite{}, "a", true, "a"); !strings.Contains(out, "not recorded") || r.result("a").Passed != "" {
		t.Errorf("the row is %v, and the output:\n%s", r.result("a"), out)
	}
}

func TestOnlyABuildFromOtherProductCodeVoidsARun(t *testing.T) {
	const edits, builds = "echo >>lib/lib.go;", "echo >>bin/muster;"
	r := newRepository(t)
	for _, script := range []string{edits, builds} {
		r.write("bin/a.sh", script)
		r.wantRun(suite{}, "a", true, "a")
		r.commit()
	}
	r.write("bin/a.sh", edits+builds)
	r.wantError(t.Context(), suite{}, "a", "built again")
}

// canceler cancels a context when a scenario's server says that it is ready.
type canceler struct{ cancel func() }

func (c canceler) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "serving") {
		c.cancel()
	}
	return len(p), nil
}

func TestAnInterruptEndsAScenarioWithItsServersAndIsNoFailure(t *testing.T) {
	r := newRepository(t)
	r.write("bin/a.sh", `sh -c 'trap "echo server >bin/ended; exit" INT; echo serving; for _ in $(seq 100); do sleep 0.1; done'`)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := suite{out: canceler{cancel}}.run(ctx, scenarios("a b"), 1)
	if err == nil || r.read("bin/ran") != "a\n" || r.result("a").FailedSince != "" {
		t.Errorf("the error is %v, %q ran, and the row is %v", err, r.read("bin/ran"), r.result("a"))
	}
	if r.read("bin/ended") == "" {
		t.Error("the scenario's server was not interrupted")
	}
}

func TestBadInputIsAnError(t *testing.T) {
	r := newRepository(t)
	r.wantError(t.Context(), suite{}, "", "no test is selected")
	r.must(os.Remove(scenario("a").binary))
	r.wantError(t.Context(), suite{}, "a", "start a")
	r.write(resultsFile, tested.Results{}.String()+"<<<<<<< HEAD\n")
	r.wantError(t.Context(), suite{}, "a", "results.tsv:2")
	r.write(resultsFile, "")
	r.wantError(t.Context(), suite{}, "a", "results.tsv:1")
}

func TestAFirstRunThatFailsRecordsItsCluster(t *testing.T) {
	r := newRepository(t)
	r.write("bin/a.sh", `echo 'migrated: {"Cloud":"aws","Commands":"printed"}'; `+fails)
	r.wantRun(suite{}, "a", false, "a")

	if got := r.result("a"); got.IsPassing() || got.Cluster != (tested.Cluster{Cloud: "aws", Commands: "printed"}) {
		t.Errorf("the row is %+v", got)
	}
}
