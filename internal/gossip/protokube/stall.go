package protokube

import (
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

// tickInterval is the longest normal time between iterations of a loop that evaluates servers.
const tickInterval = 200 * time.Millisecond

// A stallDetector detects that this process is starved, by a loop missing a tick. On a node that is short of CPU or
// memory, checks time out although the server answers at once.
type stallDetector struct {
	last      time.Time
	lastStall time.Time // when a tick last came late
}

// tick records an iteration of the loop, and a stall of this process if it is more than a tickInterval late.
func (p *stallDetector) tick(now time.Time) {
	if !p.last.IsZero() && now.Sub(p.last) > 2*tickInterval {
		p.lastStall = now
	}
	p.last = now
}

// effectiveHealth returns the result's health, or Unknown for a timeout if this process stalled within the duration of
// one check.
func (p *stallDetector) effectiveHealth(r health.Result, check time.Duration) endpoint.Health {
	if r.Silent && !p.lastStall.IsZero() && p.last.Sub(p.lastStall) < check {
		return endpoint.Unknown
	}
	return r.Health
}
