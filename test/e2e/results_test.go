//go:build linux

package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTheResultsHaveOneRowForEachScenario(t *testing.T) {
	table, err := os.ReadFile("results.tsv")
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for line := range strings.Lines(string(table)) {
		name, _, _ := strings.Cut(line, "\t")
		got = append(got, name)
	}
	for _, s := range scenarios {
		want = append(want, s.name)
	}
	slices.Sort(want)
	if diff := cmp.Diff(append([]string{"scenario"}, want...), got); diff != "" {
		t.Errorf("run a new scenario to add its row to results.tsv, and delete the row of a deleted one (-want +got):\n%s", diff)
	}
}

func TestCIRunsTheScenarioThatIsScheduledForIt(t *testing.T) {
	script, err := os.ReadFile("../../.ci/run")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		if runs := strings.Contains(string(script), "test-e2e E2E="+s.name+"\n"); runs != (s.when == inCI) {
			t.Errorf("%s: that .ci/run runs it is %t, which contradicts its schedule", s.name, runs)
		}
	}
}
