package status

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// SoakEnd returns when the run goes on, if its process waits for the soak; otherwise zero.
func (v View) SoakEnd() time.Time {
	if v.State != journal.StateRunning {
		return time.Time{}
	}
	return v.Record.SoakEnd(v.AsOf)
}

func (v View) describeSoak(end time.Time) string {
	minutes := max(int(end.Sub(v.AsOf).Round(time.Minute).Minutes()), 1)
	return fmt.Sprintf("the workloads soak on the new workers; the run goes on at about %s UTC, in %s", end.UTC().Format("15:04"), humanize.Minutes(minutes))
}

// describeExtraInstances says how many old workers run beside their successors. It is empty if there are none, or if a stop says so.
func (v View) describeExtraInstances() string {
	switch n := v.Status.ExtraInstances; {
	case n == 0, v.Stop.Cause != "":
		return ""
	case v.State == journal.StateAborted:
		return runstate.DescribeExtraAfterAbort(n)
	default:
		return "up to " + humanize.Thousands(n) + " extra, while old and new workers run side by side"
	}
}
