package findings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize/columns"
)

func impactOnScreen(impact *audit.Impact, all bool) string {
	var screen strings.Builder
	PrintImpact(&screen, 80, impact, all)

	return strings.TrimPrefix(screen.String(), "\n")
}

func TestTheImpactHasTheMostImportantWorkloadsFirst(t *testing.T) {
	single := audit.Cause{Effect: audit.GoesDown, Reason: "It has one pod.", Fix: "Add a replica."}
	impact := audit.NewImpact([]audit.AffectedWorkload{
		{Workload: "shop/deployment/cron", Cause: audit.Cause{Effect: audit.RunsTwice, Reason: "It surges.", Fix: "Use Recreate."}},
		{Workload: "shop/statefulset/cache", Cause: single},
		{Workload: "shop/statefulset/db", Cause: single, HasClaims: true},
		{Workload: "shop/statefulset/cache", Cause: audit.Cause{Effect: audit.LosesData, Reason: "It has an emptyDir.", Fix: "Use a claim."}},
	}, "")

	const want = `IMPACT ON WORKLOADS
  loses data  It has an emptyDir. Use a claim.
              shop/cache
  down        It has one pod. Add a replica.
              shop/db, shop/cache
  runs twice  It surges. Use Recreate.
              shop/cron
`
	if got := impactOnScreen(impact, false); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got, want := SummarizeImpact(impact), "Workloads: 1 loses its data, 2 will be down, 1 runs twice"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheImpactTakesAtMostTwelveLinesUnlessAllIsAskedFor(t *testing.T) {
	for _, unknown := range []string{"", strings.Repeat("a long reason ", 30)} {
		for _, workloads := range []int{3, 20, 3000} {
			var rows []audit.AffectedWorkload
			for n := range workloads {
				cause := audit.Cause{Effect: audit.Effects()[n%3], Reason: fmt.Sprintf("Reason %d.", n%4), Fix: "Fix it."}
				rows = append(rows, audit.AffectedWorkload{Workload: fmt.Sprintf("shop/deployment/%s-%d", strings.Repeat("a", n%90), n), Cause: cause})
			}
			impact := audit.NewImpact(rows, unknown)

			screen := impactOnScreen(impact, false)
			isComplete := workloads == 3
			if strings.Count(screen, "\n") > 12 || strings.Contains(screen, "add -v") == isComplete {
				t.Errorf("%d workloads take\n%s", workloads, screen)
			}
			for line := range strings.SplitSeq(screen, "\n") {
				if columns.Count(line) > 80 {
					t.Errorf("this line is too wide: %s", line)
				}
			}
			for _, words := range effectWords {
				if !strings.Contains(screen, "\n  "+words.label) {
					t.Errorf("%q is missing from\n%s", words.label, screen)
				}
			}

			if named := strings.Count(impactOnScreen(impact, true), "shop/deployment/"); named != workloads {
				t.Errorf("-v names %d of %d workloads", named, workloads)
			}
		}
	}
}

func TestAnUnknownImpactIsNotNone(t *testing.T) {
	if got := impactOnScreen(audit.NewImpact(nil, ""), false); !strings.Contains(got, "No workload will be down.") {
		t.Errorf("without an impact: %s", got)
	}

	unknown := audit.NewImpact(nil, "the pods were not read")
	got := impactOnScreen(unknown, false) + SummarizeImpact(unknown)
	if strings.Contains(got, "No workload") || !strings.Contains(got, "unknown     The pods were not read.") {
		t.Errorf("with an unknown impact: %s", got)
	}
}
