package fleet

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestAClusterWaitingForApprovalKeepsItsPlace(t *testing.T) {
	play(t, wave.Options{}, func(s *setup) {
		for _, phases := range []string{"hwwwwwww", "dhhwwwww", "dddhwwww", "ddddhhww", "ddddddhh"} {
			s.ends(AwaitingApproval, phases)
			s.release(false)
		}
		s.ends(Done, "dddddddd")
		if all := must(Controls(s.t.Context(), s.Stores["east"])); len(all) != 1 || all[0].Passed != 3 || len(all[0].Waves[2]) != 4 {
			t.Errorf("the first cluster's store has %+v", all)
		}
	})
}

func TestAFailureStandsUntilItIsRetried(t *testing.T) {
	for _, tt := range []struct {
		failing  string
		tolerate int
		state    State
		phases   string
	}{
		{"a", 1, Halted, "fwwwwwww"},
		{"b", 0, Halted, "dfdwwwww"},
		{"b", 1, Incomplete, "dfdddddd"},
	} {
		play(t, wave.Options{Tolerate: tt.tolerate}, func(s *setup) {
			s.release(true)
			s.failing = tt.failing
			s.ends(tt.state, tt.phases)
			s.ok(s.Amend(s.t.Context(), s.status(), nil, true))
			s.ends(tt.state, tt.phases)
			s.failing = ""
			s.ends(tt.state, tt.phases)
			s.ok(s.Amend(s.t.Context(), s.status(), nil, true))
			s.ends(Done, "dddddddd")
		})
	}
}

func TestAFailureWithoutAJournalIsRemembered(t *testing.T) {
	for err, starts := range map[error]int{errors.New("the cluster changed"): 1, ErrKilled: maxKills + 1} {
		play(t, wave.Options{}, func(s *setup) {
			s.release(true)
			s.refused = map[string]error{"d": err}
			s.ends(Halted, "dddfwwww")
			s.ends(Halted, "dddfwwww")
			if why := s.status().Clusters[3].Why; why != err.Error() || s.started["d"] != starts {
				t.Errorf("%q after %d starts, want %q after %d", why, s.started["d"], err, starts)
			}
			s.ok(s.Amend(s.t.Context(), s.status(), []string{"d"}, false))
			s.ends(Done, "dddsdddd")
		})
	}
}

func TestARunThatIsCutOffAnywhereEndsTheSame(t *testing.T) {
	for after := time.Second; after < 7*stepTime; after += 9 * time.Second {
		play(t, wave.Options{}, func(s *setup) {
			s.release(true)
			s.failing = "b"
			ctx, cancel := context.WithTimeout(s.t.Context(), after)
			defer cancel()
			s.run(ctx, Config{})
			s.ends(Halted, "dfdwwwww")
		})
	}
}

func TestProcessesThatKnowNothingOfOneAnotherKeepTheBudget(t *testing.T) {
	play(t, wave.Options{}, func(s *setup) {
		s.release(true)
		var all sync.WaitGroup
		for i, only := range []string{"h", "g", "f", "e", "d", "c", "b", "a", ""} {
			time.Sleep(time.Duration(i) * time.Millisecond)
			all.Go(func() { s.ok(s.run(s.t.Context(), Config{Only: only, Wait: true})) })
		}
		time.Sleep(stepTime)
		s.want(Migrating, "mwwwwwww")
		if held := new(lock.HeldError); !errors.As(s.Amend(s.t.Context(), s.status(), nil, true), &held) {
			t.Error("turns were shifted while a cluster moved")
		}
		all.Wait()
		s.want(Done, "dddddddd")
		if s.most != 2 {
			t.Errorf("%d clusters moved at once, want 2", s.most)
		}
	})
}

func TestAPauseReachesClustersAndLeavesTheirOwnAlone(t *testing.T) {
	play(t, wave.Options{}, func(s *setup) {
		ctx, ann := s.t.Context(), runstate.Request{By: "ann"}
		s.release(true)
		time.AfterFunc(3*stepTime+time.Second, func() {
			s.ok(s.updateRunControl(ctx, s.status().Clusters[2], func(c *runstate.Control) { c.Paused = &ann }))
			s.ok(s.Pause(ctx, ann))
		})
		s.ends(Paused, "dwpwwwww")
		s.ok(s.Resume(ctx))
		s.ends(Idle, "ddpdwwww")
	})
}

func TestWorkKeepsToTheHours(t *testing.T) {
	play(t, wave.Options{Budget: wave.Budget{Hours: "00:10-00:12"}}, func(s *setup) { // a bubble begins at midnight
		s.release(true)
		s.ends(OutOfHours, "wwwwwwww")
		time.Sleep(10*time.Minute + 30*time.Second)
		s.ends(OutOfHours, "dwwwwwww")
		time.Sleep(23*time.Hour + 50*time.Minute)
		ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Minute)
		defer cancel()
		s.run(ctx, Config{Wait: true})
		s.want(OutOfHours, "ddddwwww")
	})
}

func TestNoWavePassesWithAJournalThatCannotBeRead(t *testing.T) {
	play(t, wave.Options{Tolerate: 2}, func(s *setup) {
		s.release(true)
		b := s.Clusters()[1]
		must(s.Stores[b.State].Put(s.t.Context(), journalOf(b)+"/0000001.json", []byte("{"), store.Any))
		s.ends(Unknown, "duddwwww")
	})
}

func TestAClusterRecordsItsShareOfTheNodeBudget(t *testing.T) {
	play(t, wave.Options{Budget: wave.Budget{NodesAway: 2}}, func(s *setup) {
		s.ends(AwaitingApproval, "hwwwwwww")
		want := runstate.FleetShare{ID: s.Short(), Workers: 1}
		if got := s.status().Clusters[0].run.Control.Fleet; got == nil || *got != want {
			t.Errorf("share %v; want %v", got, want)
		}
	})
}
