package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/timing"
)

// liveness tracks whether the published addresses answer.
type liveness struct {
	mu      sync.Mutex // guards what follows
	down    bool
	changes chan struct{} // closed at the next change
}

// newLiveness returns a tracker of whether the published addresses respond. They count as up at first.
func newLiveness() *liveness { return &liveness{changes: make(chan struct{})} }

// isUp reports whether the published addresses answered the last check; true before the first.
func (g *liveness) isUp() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.down
}

// changed returns a channel that is closed when the published addresses next go down or come back.
func (g *liveness) changed() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changes
}

// setDown records whether the published addresses are down, and wakes the waiters if that is a change.
func (g *liveness) setDown(down bool) (flipped bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.down == down {
		return false
	}
	g.down = down
	close(g.changes)
	g.changes = make(chan struct{})
	return true
}

// watch calls check once per checkInterval until ctx ends, and emits an event when the result changes.
func (g *liveness) watch(ctx context.Context, check func(context.Context) error, events chan<- Event) error {
	for range timing.Ticks(ctx, checkInterval) {
		err := check(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if !g.setDown(err != nil) {
			continue
		}
		e := Event{Time: time.Now(), Kind: MaintainResumed, Note: "the published addresses respond again"}
		if err != nil {
			e.Kind, e.Note = MaintainPaused, err.Error()+"; another writer's value will not be replaced until the address responds again"
		}
		select {
		case events <- e:
		case <-ctx.Done():
			return nil
		}
	}

	return nil
}
