package kopsexec_test

import (
	"context"
	"regexp"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const observeTime = 2 * time.Second

// slowCloud counts its observations, each of which takes [observeTime].
type slowCloud struct {
	cloud.Provider
	observations atomic.Int64
}

func (c *slowCloud) Observe(ctx context.Context) (*cloud.Observation, error) {
	c.observations.Add(1)
	defer time.Sleep(observeTime)
	return c.Provider.Observe(ctx)
}

func TestAnObservationIsReusedUntilItIsOldOrAnActionFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f, slow := s.plan(cluster.None), &slowCloud{Provider: s.provider}
		e := s.executor(f, func(c *kopsexec.Config) { c.Provider = slow })
		check := func() error { _, err := e.ObserveCluster(t.Context()); return err }
		for _, step := range []struct {
			name string
			call func() error
			want int64
		}{
			{"the first look", check, 1},
			{"a look soon after", func() error { time.Sleep(observeTime / 2); return check() }, 1},
			{"a later look", func() error { time.Sleep(observeTime / 2); return check() }, 2},
			{"the first step's actions", func() error { _, err := e.Actions(t.Context(), f.Steps[0]); return err }, 2},
			{"the look after an action", check, 3},
		} {
			if err := step.call(); err != nil || slow.observations.Load() != step.want {
				t.Fatalf("after %s: %d observations, error %v; want %d", step.name, slow.observations.Load(), err, step.want)
			}
		}
	})
}

// An observation from before an action would make the run repeat the action.
func TestAMigrationWithSlowObservationsTakesTheSameActions(t *testing.T) {
	actionLine := regexp.MustCompile(`(?m)^  \S+: `)
	var actions []int
	for _, slow := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			f := s.plan(cluster.None)
			result, progress := s.run(f, s.executor(f, func(c *kopsexec.Config) {
				if slow {
					c.Provider = &slowCloud{Provider: s.provider}
				}
			}))
			if result.Ended != runstate.EndedDone {
				t.Fatalf("%+v\n%s", result, progress)
			}
			actions = append(actions, len(actionLine.FindAllString(progress.String(), -1)))
		})
	}
	if actions[0] != actions[1] || actions[0] == 0 {
		t.Errorf("%d actions with slow observations; want %d", actions[1], actions[0])
	}
}
