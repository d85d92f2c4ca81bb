package node

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/node/config"
)

// conditions records which components of a node do not work at the moment, and why. An optional component fails alone:
// it is retried, and the status lists it. Safe for concurrent use.
type conditions struct {
	log *slog.Logger

	mu     sync.Mutex
	errors map[string]string // by component; guarded by mu
}

func newComponentErrorTracker(log *slog.Logger) *conditions {
	return &conditions{log: log, errors: make(map[string]string)}
}

// set records a component's error, or nil if it works, and logs each change.
func (t *conditions) set(part string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	was, failing := t.errors[part]
	switch {
	case err == nil && failing:
		delete(t.errors, part)
		t.log.Info("component recovered", "part", part, "was", was)
	case err != nil && was != err.Error():
		t.errors[part] = err.Error()
		t.log.Error("component failed", "part", part, "err", err)
	}
}

// list returns one line per failing component.
func (t *conditions) list() (lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, part := range slices.Sorted(maps.Keys(t.errors)) {
		lines = append(lines, part+": "+config.OneLineOf(t.errors[part]))
	}
	return lines
}
