package main

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestATierIsTheTestsThatItsTagAdds(t *testing.T) {
	t.Chdir("testdata")
	for _, tt := range []struct {
		name, tag, pattern string
		full               bool
		want               selection
		wantErr            string
	}{
		{name: "no tag", want: selection{packages: []string{"example/mixed"}, slow: []string{"TestPasses"}}},
		{name: "no tag, in full", full: true, want: selection{packages: []string{"example/mixed"}}},
		{name: "a slow test by its name", pattern: "Passes", want: selection{packages: []string{"example/mixed"}, pattern: "Passes"}},
		{name: "a tag", tag: "kops", want: selection{[]string{"example/mixed"}, "(^(TestSlow)$)", nil}},
		{name: "in full", tag: "kops", full: true, want: selection{[]string{"example/heavy", "example/mixed"}, "(^(TestHeavy|TestSlow)$)", nil}},
		{name: "a pattern", tag: "kops", full: true, pattern: "Heavy|Passes/a|b", want: selection{[]string{"example/heavy"}, "(^(TestHeavy)$)/(a|b)", nil}},
		{name: "a mistyped tag", tag: "kop", wantErr: `no test in ./... has the tags "kop"`},
		{name: "a pattern of another tier", tag: "kops", pattern: "Passes", wantErr: `matches "Passes"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := selectTests(t.Context(), tier{tt.tag, tt.full}, tt.pattern, nil)
			if (err == nil) != (tt.wantErr == "") || err != nil && !strings.Contains(err.Error(), tt.wantErr) {
				t.Fatalf("error %v; want %q", err, tt.wantErr)
			}
			if diff := cmp.Diff(tt.want, got, cmp.AllowUnexported(selection{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestTheLastLineReportsWhatPassedAndWhatWasNotTested(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "./mixed")
	cmd.Dir = "testdata"
	events, failed := cmd.Output()
	r, err := readResult(bytes.NewReader(events))
	if err != nil {
		t.Fatal(err)
	}
	const want = `SKIPPED   1: namespaces need root
SKIPPED   2: no samples
FAIL: 2 tests passed, 1 failed. Not tested: 3 skipped for the reasons above; AWS.
`
	if diff := cmp.Diff(want, r.summary(failed == nil, "AWS")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestTheSummaryCountsRepeatedCommands(t *testing.T) {
	const repeats = `{"Action": "output", "Test": "TestRun", "Output": "    run_test.go:9: REPEATED: the machine was busy\n"}`
	r, err := readResult(strings.NewReader(repeats + repeats + `{"Action": "pass", "Test": "TestRun"}`))
	if err != nil {
		t.Fatal(err)
	}
	const want = `REPEATED  2: TestRun: the machine was busy
PASS: 1 tests passed, 0 failed. Commands repeated after a stop: 2.
`
	if diff := cmp.Diff(want, r.summary(true, "")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
