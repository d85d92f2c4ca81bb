package labexec

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// Even before anything was restored, a dry run of the rollback names exactly the nodes that it will replace, and why.
func TestRollbackAfterACanaryReplacesOnlyTheCanary(t *testing.T) {
	f := gossiping(t)
	e := executor(t, f)
	for _, step := range []plan.StepID{"set-none", "update-workers"} {
		carry(t, e, step)
	}
	f.status.Nodes[3].Name, f.status.Nodes[3].LaunchedWith = "blue-1-g2", lab.TemplateNone
	for _, restored := range []bool{false, true} {
		if restored {
			carry(t, e, "restore-workers")
		}
		actions, err := e.Actions(t.Context(), plan.Planned{ID: "roll-workers", Reverts: true})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, a := range actions {
			got = append(got, a.Node+": "+a.What)
		}
		want := []string{"blue-1-g3: launch a replacement for blue-1-g2 that uses gossip", "blue-1-g2: shut it down and remove it"}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("restored: %v (-want +got):\n%s", restored, diff)
		}
	}
}
