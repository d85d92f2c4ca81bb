package stream

import (
	"sync/atomic"
	"time"
)

// Traffic records when data last passed over a link, and in which direction. The link's data path writes it; any
// goroutine may read it. Its times are nanoseconds since the balancer's epoch.
type Traffic struct {
	LastActivity   atomic.Int64 // when either side last sent data
	LastFromServer atomic.Int64
	// AwaitingResponse means that the client sent data last, so closing the link may cut a request.
	AwaitingResponse atomic.Bool
	requestedAt      atomic.Int64 // when the client began to wait, if it does
	maxLatency       atomic.Int64 // the longest that it has waited for an answer, in nanoseconds; 0 before the first
	requestGap       atomic.Int64 // how long the link was idle before the last request, in nanoseconds
	// Delivering means that the server's data has yet to be written to the client.
	Delivering atomic.Bool
}

// FromClient records that the client sent data.
func (t *Traffic) FromClient(clock int64) {
	if !t.AwaitingResponse.Load() {
		t.requestedAt.Store(clock)
		t.requestGap.Store(clock - t.LastActivity.Load())
	}
	t.LastActivity.Store(clock)
	t.AwaitingResponse.Store(true)
}

// FromServer records that the server sent data.
func (t *Traffic) FromServer(clock int64) {
	t.LastActivity.Store(clock)
	t.LastFromServer.Store(clock)
	if t.AwaitingResponse.Load() {
		t.maxLatency.Store(max(t.maxLatency.Load(), clock-t.requestedAt.Load(), 1))
	}
	t.AwaitingResponse.Store(false)
}

// OverdueRequest returns when the client sent a request that, judging by earlier latencies, should have been answered
// long ago.
func (t *Traffic) OverdueRequest(clock int64) (asked int64, ok bool) {
	asked = t.requestedAt.Load()
	usual := t.maxLatency.Load()
	return asked, t.AwaitingResponse.Load() && usual > 0 && clock-asked >= 2*usual+int64(500*time.Millisecond)
}

// IsIdle reports whether the link has no request in flight, as far as can be seen, and has been silent for the given
// time. It is false when a polling client's next request is due: a request sent during the close would be lost.
func (t *Traffic) IsIdle(clock int64, silent time.Duration) bool {
	idle, pause := clock-t.LastActivity.Load(), t.requestGap.Load()
	soon := idle > pause-int64(nextRequestMargin) && idle < 2*pause
	waits := t.AwaitingResponse.Load() && idle < int64(longestRequest)
	return !waits && !t.Delivering.Load() && idle >= int64(silent) && !soon
}

// longestRequest is the time after which a client that sent data last no longer counts as waiting: an API server gives
// a request a minute (kube-apiserver --request-timeout). The client may be watching, and have only acknowledged the
// last event.
const longestRequest = 62 * time.Second

// nextRequestMargin is how long before a polling client's expected request its connection stops counting as idle.
const nextRequestMargin = 150 * time.Millisecond
