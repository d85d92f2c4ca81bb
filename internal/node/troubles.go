package node

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/node/config"
)

// troubles are the parts of a node that do not work at the moment, and why. A part that
// the node can do without fails alone: it is tried again, and the status lists it here.
// Safe for concurrent use.
type troubles struct {
	log *slog.Logger

	mu  sync.Mutex
	why map[string]string // by part; guarded by mu
}

func newTroubles(log *slog.Logger) *troubles {
	return &troubles{log: log, why: make(map[string]string)}
}

// note sets what is wrong with a part, nil for nothing, and logs it once.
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

// list returns a line a part.
func (t *troubles) list() (lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, part := range slices.Sorted(maps.Keys(t.why)) {
		lines = append(lines, part+": "+config.OneLineOf(t.why[part]))
	}
	return lines
}
