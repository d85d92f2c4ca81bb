package main

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// A slowStore takes three seconds to read, and counts how often each object is fetched.
type slowStore struct {
	store.Store

	mu      sync.Mutex // guards fetched
	fetched map[string]int
}

const storeDelay = 3 * time.Second

func (s *slowStore) Get(ctx context.Context, key string) (store.Object, error) {
	time.Sleep(storeDelay)

	object, err := s.Store.Get(ctx, key)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.fetched[key]++
	}

	return object, err
}

func (s *slowStore) List(ctx context.Context, prefix string) ([]string, error) {
	time.Sleep(storeDelay)
	return s.Store.List(ctx, prefix)
}

func (s *slowStore) Names(ctx context.Context, prefix string) ([]string, error) {
	time.Sleep(storeDelay)
	return s.Store.Names(ctx, prefix)
}

// A stopwatch is output that measures the longest silence before it has a text.
type stopwatch struct {
	until string

	mu      sync.Mutex // guards the fields below
	text    strings.Builder
	last    time.Time
	longest time.Duration
}

func (w *stopwatch) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !strings.Contains(w.text.String(), w.until) {
		w.longest, w.last = max(w.longest, time.Since(w.last)), time.Now()
	}

	return w.text.Write(p)
}

func TestASlowStateStoreShowsProgressAndGivesEachEntryOnce(t *testing.T) {
	for _, command := range []string{"migrate", "rollback"} {
		inPipeline(t, func(p *pipeline) {
			p.apps.SetFault(reports.Key(), "")
			p.migrateUntil("step 10/13", interrupt)

			slow := &slowStore{Store: p.store, fetched: map[string]int{}}
			p.backends.Store = func(context.Context, string, func(string)) (store.Store, error) { return slow, nil }

			out := &stopwatch{until: "\nstep ", last: time.Now()}
			cli.Run(runner.WithBackends(p.t.Context(), p.backends), console.Streams{In: strings.NewReader(""), Out: out, Err: out}, []string{command, clusterName, "--yes"})

			// Outside a terminal, a wait prints a line every 30 seconds, and one wait can follow another.
			if text := out.text.String(); !strings.Contains(text, out.until) || out.longest > time.Minute {
				t.Errorf("muster %s was silent for %s before its first step:\n%s", command, out.longest, text)
			}

			entries := 0
			for key, times := range slow.fetched {
				if !strings.Contains(key, "/journal/") {
					continue
				}

				entries++
				if times > 1 {
					t.Fatalf("muster %s has fetched %s %d times", command, key, times)
				}
			}
			if entries == 0 {
				t.Errorf("muster %s has not read the journal", command)
			}
		})
	}
}
