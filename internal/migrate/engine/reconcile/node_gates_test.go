package reconcile

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestManyNodesAreCheckedAFewAtATimeAndNoneHoldsUpTheOthers(t *testing.T) {
	const nodes, refused, takes = 200, 20, 10 * time.Second

	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		running, most, failures := 0, 0, 0
		checkAt := func(_ context.Context, m Moment) (journal.Verdict, string) {
			mu.Lock()
			running++
			most = max(most, running)
			mu.Unlock()

			time.Sleep(takes)

			mu.Lock()
			defer mu.Unlock()
			running--
			if m.Node < fmt.Sprintf("node-%03d", refused) {
				return journal.Fail, "exit code 1"
			}
			return journal.Pass, ""
		}

		d := &driver{Config: Config{Gates: []Gate{{Name: "db", Within: 2 * time.Minute, Every: 5 * time.Second, CheckAt: checkAt}}}}
		gates := d.newNodeGates(t.Context(), plan.Planned{})

		var drains sync.WaitGroup
		for n := range nodes {
			drains.Go(func() {
				err := gates.Await(t.Context(), fmt.Sprintf("node-%03d", n))

				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					failures++
				}
			})
		}
		drains.Wait()

		if most != mostNodeChecks || failures != refused {
			t.Errorf("%d checks ran at once, and %d nodes failed; want %d and %d", most, failures, mostNodeChecks, refused)
		}
	})
}
