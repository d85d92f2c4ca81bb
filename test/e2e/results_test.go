//go:build linux

package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/test/matrix"
)

func TestEachResultWithRealNodesIsOfAScenario(t *testing.T) {
	for _, r := range tested.Recorded() {
		if r.Nodes == tested.RealNodes && !slices.ContainsFunc(scenarios, func(s scenario) bool { return s.name == r.Test }) {
			t.Errorf("there is no scenario %s; delete its row from results.tsv", r.Test)
		}
	}
}

// They share one table of results.
func TestNoScenarioHasTheNameOfARow(t *testing.T) {
	for _, r := range matrix.Rows {
		if slices.ContainsFunc(scenarios, func(s scenario) bool { return s.name == r.Name }) {
			t.Errorf("%s is both a scenario and a row of the matrix", r.Name)
		}
	}
}

func TestTheReleaseSuiteHasTheScenariosThatAreScheduledForIt(t *testing.T) {
	var got, want []string
	for _, s := range ReleaseSuite {
		got = append(got, s.Name)
	}
	for _, s := range scenarios {
		if s.when <= forRelease {
			want = append(want, s.name)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("ReleaseSuite (-scheduled +described):\n%s", diff)
	}
}

func TestTheOtherScenariosOfTheManualExist(t *testing.T) {
	for _, described := range OutsideTheSuite {
		if !slices.ContainsFunc(scenarios, func(s scenario) bool { return s.name == described.Name && s.when > forRelease }) {
			t.Errorf("%s is no scenario, or one of the release suite", described.Name)
		}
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

func TestAScenarioOfTheReleaseSuiteHasTheRealCilium(t *testing.T) {
	if !slices.ContainsFunc(scenarios, func(s scenario) bool { return s.when <= forRelease && !s.cluster.fakeCNI }) {
		t.Error("all of them are light")
	}
}
