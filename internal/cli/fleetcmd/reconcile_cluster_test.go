package fleetcmd

import (
	"errors"
	"testing"

	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
)

func TestALostLockDoesNotFailACluster(t *testing.T) {
	for message, restarted := range map[string]bool{"renew lock x: " + lock.ErrLost.Error(): true, "stopped at step 3": false} {
		if err := exitError(1, message); errors.Is(err, fleet.ErrKilled) != restarted {
			t.Errorf("%q gives %v; want a restart: %v", message, err, restarted)
		}
	}
}
