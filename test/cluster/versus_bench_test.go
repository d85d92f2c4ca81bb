//go:build bench

package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Muster replaces the workers no slower than kops rolling-update. Both have their default intervals and the limit of the spec,
// and each is timed from the start of its process. All workers are in one instance group, which suits kOps best: it
// replaces one group at a time.
func TestBenchRollVersusKops(t *testing.T) {
	fixture.UseRealKops(t)
	v := newVersus(t, 9, 3)
	kops := v.timeRoll("kops", func() { v.startKops(nil).wantExit(t, 0) })
	muster := v.timeRoll("muster", func() {
		v.replaceWorkers(nil, "reconcile", "cluster", "--yes")
	})
	fmt.Printf("roll vs-kops %.2f\n", muster.Seconds()/kops.Seconds())
	if muster > kops {
		t.Errorf("Muster took %v, and kOps %v", muster, kops)
	}
}

// bootTime is from 20 s to 40 s. With one value for all, the result would depend on where it falls between two of kOps's
// validations, which are 30 s apart.
func bootTime(nth int) time.Duration { return time.Duration(20+(10+nth*8)%21) * time.Second }

// timeRoll resets the cluster, times the replacement of its workers, and logs when each one came and went.
func (v *versus) timeRoll(tool string, roll func()) time.Duration {
	v.reset(&machines{bootTime: bootTime})
	began := time.Now()
	roll()
	took := time.Since(began)
	v.wantAllWorkersReplacedOnce()

	var timeline strings.Builder
	for _, m := range v.machines.list() {
		switch m.kind {
		case oldWorkers:
			fmt.Fprintf(&timeline, "\nold %s terminated at %.0f s", m.ID, m.terminated.Sub(began).Seconds())
		case newWorkers:
			fmt.Fprintf(&timeline, "\nnew %s launched at %.0f s, registered at %.0f s", m.ID, m.launched.Sub(began).Seconds(), m.registered.Sub(began).Seconds())
		}
	}
	v.Log(tool, timeline.String())
	fmt.Printf("roll %s-seconds %.0f\n", tool, took.Seconds())
	return took
}
