package plan_test

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestTheImpactInAFileIsNoPartOfThePlan(t *testing.T) {
	f := plan.NewFile(plan.MustPlan(t, plan.Gossiping(3, 4)), nil)
	f.Impact = map[string]string{"unknown": "the pods were not read"}

	data, err := f.YAML()
	if err != nil || !strings.Contains(string(data), "the pods were not read") {
		t.Fatalf("the file lacks its impact: %v", err)
	}

	read, err := plan.Read(t.Context(), "plan.yaml", data, "")
	if err != nil || read.ID != f.ID || read.Impact != nil {
		t.Errorf("got the ID %s and the impact %v, want %s and none: %v", read.ID, read.Impact, f.ID, err)
	}
}
