package step

import (
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestHetznerIsObservedLessOftenByDefault(t *testing.T) {
	for _, test := range []struct {
		cloud       cluster.Cloud
		asked, want time.Duration
	}{
		{cluster.AWS, 0, 5 * time.Second},
		{cluster.Hetzner, 0, 30 * time.Second},
		{cluster.Hetzner, time.Second, time.Second},
	} {
		e := NewEnv(Config{Problem: plan.Problem{Cloud: test.cloud}, Poll: test.asked})
		if e.Poll != test.want {
			t.Errorf("on %s with --interval %v: every %v, want %v", test.cloud, test.asked, e.Poll, test.want)
		}
	}
}
