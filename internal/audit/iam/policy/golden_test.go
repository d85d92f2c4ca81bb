package policy

import (
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

func readGolden(t *testing.T, file string) []Policy {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Parse(file, data)
	if err != nil {
		t.Fatal(err)
	}
	return []Policy{p}
}

// TestProofsAboutWhatKopsRendersAreRight compares every role of every test cluster with others, and checks the verdicts
// against the naive evaluator.
func TestProofsAboutWhatKopsRendersAreRight(t *testing.T) {
	var files []string
	for _, f := range fixture.GoldenFiles(t, "data/aws_iam_role_policy_*_policy") {
		files = append(files, f.Path)
	}
	all := make([][]Policy, len(files))
	for i, f := range files {
		all[i] = readGolden(t, f)
	}
	counts := map[Verdict]int{}
	pairs := 0
	for i, newer := range all {
		// Itself, the roles beside it, and the same cluster's in the other releases.
		for _, j := range []int{i, (i + 1) % len(all), (i + 2) % len(all), (i + len(all)/2) % len(all), (i + len(all)/2 + 1) % len(all)} {
			pairs++
			got := Prove(newer, all[j])
			counts[got.Verdict]++
			switch got.Verdict {
			case Subset:
				for _, r := range requestsOf(newer) {
					if naiveAllows(newer, r) && !naiveAllows(all[j], r) {
						t.Errorf("%s is said to be within %s, but %v", files[i], files[j], r)
					}
				}
			case NotSubset:
				if !naiveAllows(newer, *got.Counter) || naiveAllows(all[j], *got.Counter) {
					t.Errorf("%s and %s: %v is no counter-example", files[i], files[j], got.Counter)
				}
			default:
				t.Logf("%s and %s: %s", files[i], files[j], got.Why)
			}
			if i == j && got.Verdict != Subset {
				t.Errorf("%s is not within itself: %+v", files[i], got)
			}
		}
	}
	t.Logf("%d pairs of %d roles: %v", pairs, len(all), counts)
	if counts[CannotDecide]*50 >= pairs {
		t.Errorf("could not decide %d of %d pairs; want under 2 %%", counts[CannotDecide], pairs)
	}
}

// requestsOf returns a request for each action and resource that a policy names, which fulfils the conditions.
func requestsOf(policies []Policy) (all []Request) {
	concrete := strings.NewReplacer("*", "x")
	for _, p := range policies {
		for _, s := range p.Statements {
			ctx := map[string][]string{}
			for _, c := range s.Conditions {
				if c.Operator != "Null" {
					ctx[c.Key] = []string{concrete.Replace(c.Values[0])}
				}
			}
			for _, a := range s.Action.Patterns {
				for _, r := range s.Resource.Patterns {
					all = append(all, Request{Action: concrete.Replace(a), Resource: concrete.Replace(r), Context: ctx})
				}
			}
		}
	}
	return all
}
