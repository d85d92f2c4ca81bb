package runstate_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestAWorkloadThatWasGivenUpHasEachReasonOnce(t *testing.T) {
	w := runstate.Workloads{
		Comparison: &journal.Comparison{Total: 4, AsBefore: 2, Short: []journal.Workload{
			{Name: "Pod shop/debug", Reason: "has 0 of 1 pods ready: it has no controller"},
			{Name: "Deployment shop/web", Reason: "has 0 of 2 pods ready: pod web-1 cannot pull its image"},
		}},
		GivenUp: []journal.Workload{
			{Name: "Pod shop/debug", Reason: "it has no controller"},
			{Name: "Deployment shop/web", Reason: "--ignore-pod names it"},
		},
	}

	want := []string{
		"2 of 4 workloads have their pods, as before the run.",
		"Deployment shop/web has 0 of 2 pods ready: pod web-1 cannot pull its image.",
		"Muster went on without Pod shop/debug: it has no controller.",
		"Muster went on without Deployment shop/web: --ignore-pod names it.",
	}
	if diff := cmp.Diff(want, w.Lines()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestNoLineSpeaksOfAllWorkloadsIfOneWasGivenUp(t *testing.T) {
	w := runstate.Workloads{
		Comparison: &journal.Comparison{Total: 13, AsBefore: 13},
		GivenUp:    []journal.Workload{{Name: "Deployment shop/billing", Reason: "--ignore-pod matches its pods"}},
	}

	want := []string{
		"Muster has compared 13 workloads, and found no pod missing.",
		"Muster went on without Deployment shop/billing: --ignore-pod matches its pods.",
	}
	if diff := cmp.Diff(want, w.Lines()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
