package plancmd

import (
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestALiveClusterHasNotDriftedIfOnlyTheReleaseOfMusterDiffers(t *testing.T) {
	const file = "../../../test/compat/testdata/b1a2529/aws/plan-cluster.yaml"
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for drifted, change := range map[bool]func(*plan.File){
		false: func(now *plan.File) { now.Cost.Minutes++ },
		true:  func(now *plan.File) { now.Observed = now.Observed[1:] },
	} {
		now, err := plan.Read(t.Context(), file, data, "")
		if err != nil {
			t.Fatal(err)
		}
		now.BinaryVersion = "later"
		change(&now)
		var out strings.Builder
		if err := (&planOptions{diff: file}).printDiff(t.Context(), console.Streams{Out: &out, Err: &out}, now); (err != nil) != drifted {
			t.Errorf("%v; want drift: %t\n%s", err, drifted, &out)
		}
	}
}
