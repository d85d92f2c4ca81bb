package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// setup is a fleet with the waves a, bcd and efgh, in two stores, two clusters at once. Each takes three steps, and
// waits for approval before the last. test/cluster has the same with real runs.
type setup struct {
	Fleet
	t       *testing.T
	failing string           // the cluster whose second step does not pass
	refused map[string]error // what a cluster's process ends with before it has begun

	mu           sync.Mutex // guards the fields below
	moving, most int
	started      map[string]int
}

const stepTime = 20 * time.Second

func play(t *testing.T, o wave.Options, scenario func(*setup)) {
	synctest.Test(t, func(t *testing.T) {
		s := &setup{t: t, started: map[string]int{}}
		s.Stores = map[string]store.Store{"east": &mem.Store{}, "west": &mem.Store{}}
		steps := []plan.Planned{{Number: 1, ID: "one"}, {Number: 2, ID: "two"}, {Number: 3, ID: "three", NeedsApproval: true}}
		var members []wave.Cluster
		for i, name := range strings.Split("abcdefgh", "") {
			p := plan.NewFile(plan.Plan{Problem: plan.Problem{Cluster: name}, Steps: steps}, nil)
			members = append(members, wave.Cluster{Name: name, State: []string{"east", "west"}[i%2], Plan: p})
		}
		o.Budget.Clusters = 2
		s.File = must(wave.Arrange(members, o))
		scenario(s)
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (s *setup) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
}

func (*setup) Changed(ClusterStatus) {}
func (*setup) Note(string)           {}

func (s *setup) run(ctx context.Context, cfg Config) error {
	cfg.Migrate, cfg.Poll, cfg.Progress = s.migrate, 7*time.Second, s
	return s.Run(ctx, cfg)
}

func (s *setup) status() Status { return must(s.Status(s.t.Context())) }

func (s *setup) release(ahead bool) {
	for _, c := range s.status().Clusters {
		must(s.Approve(s.t.Context(), c, ahead, runstate.Request{By: "ann"}, func(store.Store, plan.File, plan.Planned) error { return nil }))
	}
}

// want checks the fleet's state, and the first letter of each cluster's phase.
func (s *setup) want(state State, phases string) {
	s.t.Helper()
	at, got := s.status(), ""
	for _, c := range at.Clusters {
		got += string(c.Phase[:1])
	}
	if at.State != state || got != phases {
		s.t.Errorf("%s %s, want %s %s", at.State, got, state, phases)
	}
}

// ends runs the fleet without waiting, and checks where it ends.
func (s *setup) ends(state State, phases string) {
	s.t.Helper()
	if err := s.run(s.t.Context(), Config{}); state != Halted || !errors.Is(err, ErrHalted) {
		s.ok(err)
	}
	s.want(state, phases)
}

func (s *setup) count(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.most = max(s.most, s.moving)
}

func journalOf(m wave.Cluster) string {
	return store.Paths(m.Name).Muster("runs", runstate.RunID(m.Plan), "journal")
}

// migrate takes the lock and writes the journal as a run without --wait does.
func (s *setup) migrate(alive context.Context, m wave.Cluster) error {
	s.count(func() { s.started[m.Name]++ })
	if err := s.refused[m.Name]; err != nil {
		return err
	}
	ctx, st := context.WithoutCancel(alive), s.Stores[m.State]
	held, err := lock.Acquire(ctx, st, runstate.LockKey(m.Name), "test", "")
	if err != nil {
		return ErrLocked
	}
	defer held.Release(ctx)
	s.count(func() { s.moving++ })
	defer s.count(func() { s.moving-- })
	j := must(journal.Open(ctx, st, journalOf(m)))
	write := func(e journal.Entry) { must(j.Append(ctx, journal.Writer{Token: held.Token()}, e)) }
	write(journal.Entry{Kind: journal.Begun, Detail: must(json.Marshal(journal.BegunDetail{Plan: m.Plan.ID, Pass: 1, Direction: journal.Forward}))})
	for run := (runstate.Watcher{Store: st, Plan: m.Plan}); ; {
		at := must(must(run.Read(ctx)).Status(lock.State{}))
		step, left := at.Next()
		switch {
		case !left:
			return nil
		case at.IsAwaitingApproval(), at.Control.Paused != nil:
			return ErrWaits
		case m.Name == s.failing && step.Number == 2:
			write(journal.Entry{Kind: journal.Ended, Result: runstate.EndedStopped})
			return ErrKilled // before it could report that
		}
		select {
		case <-time.After(stepTime):
			write(journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(step), Result: "done"})
		case <-alive.Done():
			return ErrKilled
		}
	}
}
