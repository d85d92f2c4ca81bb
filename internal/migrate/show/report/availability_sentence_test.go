package report

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func TestAvailabilityThatWasNotMeasuredDoesNotReadAsAPass(t *testing.T) {
	for want, m := range map[string]Migration{
		"is unknown, because no probe was recorded.":        {},
		"sent 1,329 probes to the API, and none failed.":    {Availability: []probe.Availability{{Sent: 1300}, {Sent: 29}}},
		"18 probes to the API. The longest gap was 2.5 s.":  {Availability: []probe.Availability{{Sent: 9, Failed: 1, Longest: 2500}, {Sent: 9, Failed: 3, Longest: 900}}},
		"Some probes could not run; the report says which.": {Availability: []probe.Availability{{Sent: 9}}, Unmeasured: make([]journal.Unmeasured, 1)},
	} {
		if got := m.DescribeAvailability(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}
