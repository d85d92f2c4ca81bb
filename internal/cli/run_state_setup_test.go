package cli_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// runSetup is a run in a state store, and a wave file with its plan. The test writes the run's past into the journal; the real
// driver takes it from there, with an executor that has one action.
type runSetup struct {
	t     *testing.T
	file  plan.File
	store store.Store
	waves string
}

func newRunSetup(t *testing.T, file plan.File) *runSetup {
	s := &runSetup{t: t, file: file, waves: filepath.Join(t.TempDir(), "waves.yaml")}
	var err error
	s.store, err = open.Store(t.Context(), "file://"+t.TempDir(), open.Config{Getenv: os.Getenv})
	s.must(err)
	data, err := file.JSON()
	s.must(err)
	_, err = s.store.Put(t.Context(), s.key("plan.json"), data, store.Absent)
	s.must(err)
	fleet, err := wave.Arrange([]wave.Cluster{{Name: s.name(), State: s.store.URL(), Plan: file}}, wave.Options{Budget: wave.Budget{Clusters: 1}})
	s.must(err)
	data, err = fleet.YAML()
	s.must(err)
	s.must(os.WriteFile(s.waves, data, 0o600))
	return s
}

func (s *runSetup) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *runSetup) name() string { return s.file.Problem.Cluster }

func (s *runSetup) key(part string) string {
	return store.Paths(s.name()).Muster("runs", runstate.RunID(s.file), part)
}

// past journals a process that finished the first steps of a pass, optionally started the next one, and was killed.
func (s *runSetup) past(pass journal.BegunDetail, done int, started bool) {
	ctx := s.t.Context()
	held, err := lock.Acquire(ctx, s.store, runstate.LockKey(s.name()), "ada", "a test")
	s.must(err)
	j, err := journal.Open(ctx, s.store, s.key("journal"))
	s.must(err)
	write := func(e journal.Entry, detail any) {
		e.Detail, err = json.Marshal(detail)
		s.must(err)
		_, err = j.Append(ctx, journal.Writer{By: held.Owner(), Token: held.Token()}, e)
		s.must(err)
	}
	pass.Plan = s.file.ID
	write(journal.Entry{Kind: journal.Begun}, pass)
	steps := pass.Steps
	if pass.Direction == journal.Forward {
		steps = s.file.Steps
	}
	for _, step := range steps[:done] {
		write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(step)}, journal.IntentDetail{})
		write(journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(step), Result: "done"}, journal.OutcomeDetail{})
	}
	if started {
		write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(steps[done])}, journal.IntentDetail{})
	}
	s.must(held.Release(ctx))
}

// oneAction is an executor whose every step consists of the same action.
type oneAction struct{ action reconcile.Action }

func (oneAction) ObserveCluster(context.Context) (reconcile.Snapshot, error) {
	return reconcile.Snapshot{}, nil
}

func (e oneAction) Actions(context.Context, plan.Planned) ([]reconcile.Action, error) {
	e.action.ID, e.action.What = "work", "do the work"
	return []reconcile.Action{e.action}, nil
}

// start starts a process, and returns a function that interrupts it and waits for its end.
func (s *runSetup) start(cfg reconcile.Config, action reconcile.Action) (interrupt func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var process sync.WaitGroup
	cfg.Wait = true
	process.Go(func() {
		if _, err := reconcile.Run(ctx, s.config(cfg, action)); err != nil && ctx.Err() == nil {
			s.t.Error(err)
		}
	})
	interrupt = func() { cancel(); process.Wait() }
	s.t.Cleanup(interrupt)
	return interrupt
}

// startBusy starts a process, and returns once it is in an action that does not end.
func (s *runSetup) startBusy(cfg reconcile.Config) (interrupt func()) {
	busy := make(chan struct{})
	interrupt = s.start(cfg, reconcile.Action{Do: func(ctx context.Context, _ func(string)) error {
		close(busy)
		<-ctx.Done()
		return ctx.Err()
	}})
	select {
	case <-busy:
	case <-time.After(time.Minute):
		s.t.Fatal("the action did not start")
	}
	return interrupt
}

// run runs a process that does not wait, to its end.
func (s *runSetup) run(cfg reconcile.Config, action reconcile.Action) {
	_, err := reconcile.Run(s.t.Context(), s.config(cfg, action))
	s.must(err)
}

func (s *runSetup) config(cfg reconcile.Config, action reconcile.Action) reconcile.Config {
	cfg.Plan, cfg.Store, cfg.Executor, cfg.Owner, cfg.Poll = s.file, s.store, oneAction{action}, lock.Self(), 50*time.Millisecond
	return cfg
}

// muster runs a command about the cluster, and returns its output.
func (s *runSetup) muster(command string) string {
	s.t.Helper()
	args := strings.Fields(command)
	if args[0] == "fleet" {
		args = append(args, "--plan", s.waves)
	} else {
		args = append(args, s.name(), "--state", s.store.URL())
	}
	var out, errs strings.Builder
	if code := cli.Run(s.t.Context(), console.Streams{Out: &out, Err: &errs}, args); code != 0 {
		s.t.Fatalf("muster %s: exit %d: %s", command, code, &errs)
	}
	return out.String()
}
