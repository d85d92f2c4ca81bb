package report

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func TestAvailabilityThatWasNotMeasuredDoesNotReadAsAPass(t *testing.T) {
	without := func(sources ...string) Migration {
		m := Migration{Availability: []probe.Availability{{Sent: 9}}}
		for _, source := range sources {
			m.Unmeasured = append(m.Unmeasured, journal.Unmeasured{ProbeSource: source})
		}
		return m
	}

	for want, m := range map[string]Migration{
		"is unknown, because no probe was recorded.":       {},
		"sent 1,329 probes to the API, and none failed.":   {Availability: []probe.Availability{{Sent: 1300}, {Sent: 29}}},
		"18 probes to the API. The longest gap was 2.5 s.": {Availability: []probe.Availability{{Sent: 9, Failed: 1, Longest: 2500}, {Sent: 9, Failed: 3, Longest: 900}}},

		"none failed. No probe was sent from workers of gpu.":     without("workers of gpu"),
		"No probe was sent from the operator's machine, workers.": without("operator", "workers"),

		"that ran Muster. They left out 1 of the API's addresses, which Muster could not reach when the run began.": without(
			"operator, load balancer at 10.9.0.4:443", "workers"),
	} {
		if got := m.DescribeAvailability(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}
