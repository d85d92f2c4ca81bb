package report

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/journal"
)

func TestAnUnfinishedRunReportsHowOldItsProbesAre(t *testing.T) {
	d := &journalWriter{t: t, by: "ada@host"}
	m, err := FromJournal(planned(), d.begun().action(roll, "i-1", journal.Pass).done(roll).entries)
	if err != nil {
		t.Fatal(err)
	}
	const age = "from 12:03 UTC (13 min ago)"
	for state, want := range map[journal.State]bool{journal.StateAwaitingApproval: true, journal.StateRunning: true, journal.StateAborted: false} {
		m.RunState = journal.RunState{State: state, AsOf: epoch.Add(16 * time.Minute)}
		for view, text := range map[string]string{"text": m.Text(), "page": m.HTML(), "totals": m.DescribeProbes()} {
			if strings.Contains(text, age) != want {
				t.Errorf("%s: the %s has %q: %v; want %v", state, view, age, !want, want)
			}
		}
	}
}
