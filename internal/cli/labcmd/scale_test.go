package labcmd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

func TestTheReportListsWhatWasLeftOut(t *testing.T) {
	groups := []evidence.ScaledGroup{{Name: "a", Workers: 900, Simulated: 3}, {Name: "b", Workers: 1, Simulated: 1}}
	const simulated = "  a: 3 of 900 workers\n  b: 1 of 1 worker\n"
	for want, scale := range map[string]*evidence.Scale{
		"": nil,
		"\nSCALED DOWN to 4 of 901 workers, in 2 of 2 instance groups\n" + simulated: {Workers: 901, Groups: groups},
		"\nSCALED DOWN to 4 of 1,000 workers, in 2 of 9 instance groups\n" + simulated +
			"  not simulated, because they migrate like the ones above: c, d, e, f, g and 2 more\n": {Workers: 1000, Groups: groups, LeftOut: strings.Fields("c d e f g h i")},
	} {
		var got strings.Builder
		writeScale(&got, scale)
		if diff := cmp.Diff(want, got.String()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}
