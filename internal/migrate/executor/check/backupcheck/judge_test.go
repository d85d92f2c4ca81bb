package backupcheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

func TestJudge(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 12, 1, 12, minute, 0, 0, time.UTC) }
	taken := func(minute int) observe.LatestBackup {
		return observe.LatestBackup{Interval: 15 * time.Minute, Taken: at(minute)}
	}
	daily := func(minute int) observe.LatestBackup {
		return observe.LatestBackup{Interval: 24 * time.Hour, Taken: at(minute)}
	}

	// In each, the wait begins at minute 15.
	three := newReplacement([]time.Time{at(1), at(6), at(11)}, at(10), at(15))
	one := newReplacement([]time.Time{at(7)}, at(10), at(15))
	byHand := newReplacement([]time.Time{at(1), at(6), at(11)}, at(0), at(15))
	oneWasKept := newReplacement([]time.Time{at(-90 * 24 * 60), at(6), at(11)}, at(10), at(15))

	for name, tt := range map[string]struct {
		replaced replacement
		latest   observe.LatestBackup
		now      int
		want     state
		text     string
	}{
		"the leader was replaced last":           {three, taken(13), 15, settled, "has backed up"},
		"an old member may have taken it":        {three, taken(8), 15, awaited, "one is due in 8 min"},
		"the next one is a little late":          {three, taken(8), 27, awaited, "one is due now"},
		"the next one does not come":             {three, taken(8), 29, overdue, "takes no backups"},
		"the operator replaces the nodes":        {byHand, taken(8), 15, awaited, "one is due in 8 min"},
		"the only node has its first":            {one, taken(12), 15, settled, "has backed up"},
		"the old node ran beside its successor":  {one, taken(9), 15, awaited, "no backup from the new control plane"},
		"a new leader takes none":                {one, taken(5), 21, overdue, "takes no backups"},
		"a new leader takes no daily one":        {one, daily(-600), 21, overdue, "takes no backups"},
		"the next daily one is not waited for":   {three, daily(8), 15, settled, "not due before 2026-12-02 12:08 UTC"},
		"the run continues a week later":         {newReplacement([]time.Time{at(7)}, at(10), at(7*24*60)), taken(5), 21, overdue, "takes no backups"},
		"there has never been one":               {three, observe.LatestBackup{Interval: 15 * time.Minute}, 15, settled, ""},
		"they had ended before":                  {three, taken(-120), 15, settled, ""},
		"they had ended, and one node was kept":  {oneWasKept, taken(-120), 15, settled, ""},
		"the operator may not list them":         {three, observe.LatestBackup{Err: fmt.Errorf("list: %w", store.ErrDenied)}, 15, settled, "not checked"},
		"the store does not answer":              {three, observe.LatestBackup{Err: store.ErrTransient}, 16, awaited, "could not be read"},
		"the store does not answer for too long": {three, observe.LatestBackup{Err: store.ErrTransient}, 21, overdue, "could not be read"},
	} {
		got := tt.replaced.judge(tt.latest, at(15), at(tt.now))
		if got.state != tt.want || !strings.Contains(got.text, tt.text) || (got.text == "") != (tt.text == "") {
			t.Errorf("%s: got %+v, want state %d with %q", name, got, tt.want, tt.text)
		}
	}
}
