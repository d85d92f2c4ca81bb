package migratecmd

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestStagesKeepEveryStepInOrder(t *testing.T) {
	for name, tt := range map[string]struct {
		steps []plan.StepID
		want  []string
	}{
		"from gossip": {
			[]plan.StepID{"expose", "add-policy", "update-workers", "canary", "roll-workers", "update-control-plane", "roll-control-plane", "scrub"},
			[]string{"Prepare: expose, add-policy", "Workers: update-workers, canary, roll-workers", "Control plane: update-control-plane, roll-control-plane", "Clean up: scrub"},
		},
		"the control plane's templates first": {
			[]plan.StepID{"set-none", "update-control-plane", "update-workers", "canary", "roll-workers", "roll-control-plane", "remove-dns-controller"},
			[]string{"Prepare: set-none", "Workers: update-control-plane, update-workers, canary, roll-workers", "Control plane: roll-control-plane", "Clean up: remove-dns-controller"},
		},
		"workers are done": {
			[]plan.StepID{"update-control-plane", "roll-control-plane"}, []string{"Control plane: update-control-plane, roll-control-plane"},
		},
		"nothing to replace": {[]plan.StepID{"narrow", "scrub"}, []string{"Clean up: narrow, scrub"}},
	} {
		var steps []plan.Planned
		for _, id := range tt.steps {
			steps = append(steps, plan.Planned{ID: id})
		}
		var got []string
		for _, s := range stagesOf(steps) {
			got = append(got, s.name+": "+plan.JoinIDs(plan.IDs(s.steps)))
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
