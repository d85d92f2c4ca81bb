package migratecmd

import (
	"io"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

func TestAStopPrintsTheCauseAndTheNextCommands(t *testing.T) {
	o := reconcileOptions{flags: new(flagMemory)}
	o.Name, o.flags.Context, o.resumeArgs = "atlas.k8s.local", "atlas", shell.Command("--context atlas")
	for name, tt := range map[string]struct {
		direction journal.Direction
		result    reconcile.Result
		want      string
	}{
		"a canary": {
			journal.Forward,
			reconcile.Result{StepNumber: 7, StepID: plan.StepCanary, Why: "i-0b51 is not Ready\nits console", Stop: runstate.Stop{Sentences: []string{"One.", "Two."}}, CanRollBack: true},
			`stopped in step 7 (canary): i-0b51 is not Ready

One.
Two.

  inspect      muster report cluster atlas.k8s.local
               kubectl --context atlas get nodes -o wide
               kubectl --context atlas get pods -A -o wide
  resume       muster reconcile cluster atlas.k8s.local --context atlas --yes
  roll back    dry run: muster reconcile rollback atlas.k8s.local`,
		},
		"a change during a rollback": {
			journal.Back,
			reconcile.Result{StepNumber: 1, StepID: plan.StepUnsetNone, Why: "it changed", Changed: []string{"the spec"}, Stop: runstate.Stop{Sentences: []string{"One."}}, KeptLock: true},
			`the rollback stopped in step 1 (unset-none): it changed (the spec)

One.

  Lock         the lock was not released; the run can be resumed once it has expired, in at most 2 min
  Fix          undo that change and resume, or abort and make a new plan
  inspect      muster report cluster atlas.k8s.local
               kubectl --context atlas get nodes -o wide
  resume       muster reconcile rollback atlas.k8s.local --context atlas --yes
  abort        muster reconcile abort atlas.k8s.local --yes`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			tt.result.Ended = runstate.EndedStopped
			got := o.stopError(io.Discard, tt.result, reconcile.Config{Direction: tt.direction})
			if diff := cmp.Diff(tt.want, got.Error()); diff != "" {
				t.Errorf("stop (-want +got):\n%s", diff)
			}
		})
	}
}
