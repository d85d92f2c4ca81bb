package plan

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// Nobody could see whether something is broken. If it is not, the plan must not break it.
func TestWhatMayBeBrokenExcusesNothingWhereItIsNot(t *testing.T) {
	for name, breakIt := range map[string]func(*State){
		"dns-controller may be gone": func(s *State) { s.DNSControllerDeployed = false },
		"the role may be narrow":     func(s *State) { s.WorkersCanListInstances = false },
	} {
		t.Run(name, func(t *testing.T) {
			whole, either := Gossiping(3, 6), Gossiping(3, 6)
			either.Starts = append(either.Starts, Gossiping(3, 6).Starting(breakIt).Starts...)
			order := IDs(MustPlan(t, either).Steps)
			if found := mustCheck(t, whole, whole.stepsOf(t, order)); len(found) > 0 {
				t.Errorf("%v breaks a cluster that was whole: %q", order, found[0].Trace)
			}
		})
	}
}

func TestPlanWithUnsafeOrderIsRefused(t *testing.T) {
	f := File{Plan: MustPlan(t, Gossiping(3, 6))}
	if err := f.Recheck(t.Context(), "plan.yaml"); err != nil {
		t.Fatal(err)
	}
	f.Steps = slices.DeleteFunc(f.Steps, func(s Planned) bool { return s.ID == "add-policy" })
	var refused *FileError
	if err := f.Recheck(t.Context(), "plan.yaml"); !errors.As(err, &refused) || !strings.Contains(refused.What, "at step 5, ") || !strings.Contains(refused.Next, "muster plan") {
		t.Errorf("got %v; want the step, the reason, and how to get another plan", err)
	}
}
