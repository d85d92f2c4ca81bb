package report

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestAnUnfinishedRunReportsHowOldItsProbesAre(t *testing.T) {
	d := &journalWriter{t: t, by: "ada@host"}
	m, err := FromJournal(planned(), d.begun().action(roll, "i-1", journal.Pass).done(roll).entries)
	if err != nil {
		t.Fatal(err)
	}
	// A page is saved, so it has no ages.
	ages := map[string]string{"text": "from 12:03 UTC (13 min ago)", "totals": "from 12:03 UTC (13 min ago)", "page": "from 12:03 UTC."}
	for state, want := range map[journal.State]bool{journal.StateAwaitingApproval: true, journal.StateRunning: true, journal.StateAborted: false} {
		m.RunState = journal.RunState{State: state, AsOf: epoch.Add(16 * time.Minute)}
		for view, text := range map[string]string{"text": m.Text(), "page": m.HTML(), "totals": m.DescribeProbes()} {
			if age := ages[view]; strings.Contains(text, age) != want {
				t.Errorf("%s: the %s has %q: %v; want %v", state, view, age, !want, want)
			}
		}
	}
}
