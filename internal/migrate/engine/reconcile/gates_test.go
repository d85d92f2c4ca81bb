package reconcile

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestACheckThatItsTimeoutCutsShortDoesNotHideTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := Gate{Within: 63 * time.Second, Every: 5 * time.Second, Check: func(ctx context.Context) (journal.Verdict, string) {
			if !sleep(ctx, 7*time.Second) {
				return journal.Unknown, "context deadline exceeded"
			}
			return journal.Unknown, "the launch template cannot be read"
		}}
		if got := g.Await(t.Context()); got.Verdict != journal.Unknown || got.Reason != "the launch template cannot be read (after 1 min 3 s)" {
			t.Errorf("got %+v", got)
		}
	})
}
