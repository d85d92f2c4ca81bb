package gate

import (
	"testing"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestACommandLearnsTheMomentFromItsEnvironment(t *testing.T) {
	t.Setenv("MUSTER_NODE", "inherited")
	t.Setenv("OWN", "kept")

	g, err := Exec(`db=sh -c 'echo "$MUSTER_WHEN,$MUSTER_STEP,$MUSTER_NODE,$MUSTER_REPLACED,$OWN"'`, "")
	if err != nil {
		t.Fatal(err)
	}

	for want, m := range map[string]reconcile.Moment{
		"before-step,roll-workers,,,kept":         {When: reconcile.BeforeStep, Step: plan.StepRollWorkers},
		"before-pods-move,roll-workers,i-1,,kept": {When: reconcile.BeforePodsMove, Step: plan.StepRollWorkers, Node: "i-1"},
		"after-action,roll-workers,,i-1 i-2,kept": {When: reconcile.AfterAction, Step: plan.StepRollWorkers, Replaced: []string{"i-1", "i-2"}},
	} {
		if _, got := g.CheckAt(t.Context(), m); got != "exit code 0: "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	if _, got := g.Check(t.Context()); got != "exit code 0: dry-run,,,,kept" {
		t.Errorf("a dry run has %q", got)
	}
}
