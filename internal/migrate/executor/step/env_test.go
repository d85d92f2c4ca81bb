package step

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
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

func TestAwaitLogsEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := []string{"a", "a", "b", ""}
		var logged []string
		err := NewEnv(Config{}).Await(t.Context(), "wait", func(line string) { logged = append(logged, line) }, func(context.Context) (pending string, _ error) {
			pending, answers = answers[0], answers[1:]
			return pending, nil
		})
		if want := []string{"waiting: a", "waiting: b"}; err != nil || !slices.Equal(logged, want) {
			t.Errorf("logged %q, %v; want %q", logged, err, want)
		}
	})
}
