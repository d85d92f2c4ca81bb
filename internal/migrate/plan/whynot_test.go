package plan_test

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

func TestWhyNot(t *testing.T) {
	pl := plan.MustPlan(t, plan.Gossiping(3, 20))
	for idea, want := range map[string]string{
		"roll control plane first":                    "boot",
		"Roll  Workers first":                         "boot",
		"reconcile twice":                             "boot",
		"none directly":                               "boot",
		"without keep-dns-controller":                 "publisher",
		"without add-policy":                          "boot",
		"remove-policy before update-control-plane":   "boot",
		"update-control-plane before update-workers":  "boot",
		"remove-policy before roll-workers":           "boot",
		"without remove-policy":                       "privilege",
		"prove last":                                  "", // not a precondition in the model, only in a real cluster
		"set-none first":                              "",
		"remove-dns-controller before update-workers": "publisher",
	} {
		t.Run(idea, func(t *testing.T) {
			got, err := plan.WhyNot(t.Context(), pl, idea)
			if err != nil {
				t.Fatal(err)
			}
			switch {
			case want == "" && !got.Safe():
				t.Errorf("violates %+v, want it safe", got.Violations[0])
			case want != "" && got.Safe():
				t.Errorf("safe, want a violation of %s", want)
			case want != "" && !strings.Contains(violated(got), want):
				t.Errorf("violates %s, want %s", violated(got), want)
			}
			if text := explain.Proposal(got); !strings.HasPrefix(text, "That order ") || got.Safe() == strings.Contains(text, "A safe order: expose, prove, keep-dns-controller, ") {
				t.Errorf("text %q", text)
			}
		})
	}
	for _, idea := range []string{"", "make coffee", "without coffee", "coffee first", "expose before coffee"} {
		if _, err := plan.WhyNot(t.Context(), pl, idea); err == nil {
			t.Errorf("%q was taken for an idea", idea)
		}
	}
}

func violated(i plan.Proposal) string {
	var names []string
	for _, v := range i.Violations {
		names = append(names, v.Invariant)
	}
	return strings.Join(names, " ")
}
