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
type troubles struct {
	log *slog.Logger

	mu  sync.Mutex
	why map[string]string // by component; guarded by mu
}

func newTroubles(log *slog.Logger) *troubles {
	return &troubles{log: log, why: make(map[string]string)}
}

// set records a component's error, or nil if it works, and logs each change.
func (t *troubles) note(part string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	was, troubled := t.why[part]
	switch {
	case err == nil && troubled:
		delete(t.why, part)
		t.log.Info("component recovered", "part", part, "was", was)
	case err != nil && was != err.Error():
		t.why[part] = err.Error()
		t.log.Error("component failed", "part", part, "err", err)
	}
}

// list returns one line per failing component.
func (t *troubles) list() (lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, part := range slices.Sorted(maps.Keys(t.why)) {
		lines = append(lines, part+": "+config.OneLineOf(t.why[part]))
	}
	return lines
}
