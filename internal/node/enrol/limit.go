package enrol

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxSources bounds the memory that unauthenticated clients can make the limiter use.
const maxSources = 4096

// limiter limits the request rate of each source, or of each node where those are the keys. Sources beyond maxSources share one bucket, so a flood from many
// addresses slows down new sources rather than growing the map. Safe for concurrent use.
type limiter[K comparable] struct {
	perSecond rate.Limit
	burst     int

	mu       sync.Mutex // guards the fields below
	sources  map[K]*rate.Limiter
	overflow *rate.Limiter
	swept    time.Time
}

func newPerSourceRateLimiter[K comparable](perSecond float64, burst int) *limiter[K] {
	return &limiter[K]{
		perSecond: rate.Limit(perSecond),
		burst:     burst,
		sources:   make(map[K]*rate.Limiter),
		overflow:  rate.NewLimiter(rate.Limit(perSecond), burst),
	}
}

// allow reports whether a request from source may proceed now.
func (l *limiter[K]) allow(source K, now time.Time) bool {
	return l.tokenBucketFor(source, now).AllowN(now, 1)
}

func (l *limiter[K]) tokenBucketFor(source K, now time.Time) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b, ok := l.sources[source]; ok {
		return b
	}
	// At most one sweep a second: in a flood, not every request may cost a walk over the whole map.
	if len(l.sources) >= maxSources && now.Sub(l.swept) >= time.Second {
		l.swept = now
		for s, b := range l.sources {
			if b.TokensAt(now) >= float64(l.burst) {
				delete(l.sources, s) // full again, as good as new
			}
		}
	}
	if len(l.sources) >= maxSources {
		return l.overflow
	}
	b := rate.NewLimiter(l.perSecond, l.burst)
	l.sources[source] = b
	return b
}
