package drain

import (
	"context"

	"golang.org/x/time/rate"

	"github.com/muster-dev/muster/internal/timing"
)

// How many requests of each kind all drains together make in a second. That is less than their client allows, so no queue forms there, in
// which an eviction would outlive its reason and an observation would wait.
const (
	evictionsPerSecond = 20
	pollsPerSecond     = 8
)

// A Throttle is shared by the drains of one cluster. With its zero value they never wait.
type Throttle struct{ evictions, polls *rate.Limiter }

// NewThrottle returns a throttle that a few drains do not notice.
func NewThrottle() Throttle {
	return Throttle{rate.NewLimiter(evictionsPerSecond, 2*evictionsPerSecond), rate.NewLimiter(pollsPerSecond, 2*pollsPerSecond)}
}

// await returns when a request may be made. Unlike [rate.Limiter.Wait], it fails only once ctx has ended.
func await(ctx context.Context, l *rate.Limiter) error {
	if l == nil {
		return nil
	}

	return timing.Sleep(ctx, l.Reserve().Delay())
}
