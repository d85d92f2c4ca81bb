package stream

import (
	"sync/atomic"
	"time"
)

// Traffic records when data last passed over a link, and in which direction. The link's data path writes it; any
// goroutine may read it. Its times are nanoseconds since the balancer's epoch.
type Traffic struct {
	Spoken atomic.Int64 // when either side last sent data
	Heard  atomic.Int64
	// AwaitingResponse means that the client sent data last, so closing the link may cut a request.
	Waits atomic.Bool
	asked atomic.Int64 // when the client began to wait, if it does
	usual atomic.Int64 // the longest that it has waited for an answer, in nanoseconds; 0 before the first
	pause atomic.Int64 // how long the link was idle before the last request, in nanoseconds
	// Delivering means that the server's data has yet to be written to the client.
	Delivers atomic.Bool
}

// FromClient records that the client sent data.
func (t *Traffic) FromClient(clock int64) {
	if !t.Waits.Load() {
		t.asked.Store(clock)
		t.pause.Store(clock - t.Spoken.Load())
	}
	t.Spoken.Store(clock)
	t.Waits.Store(true)
}

// FromServer records that the server sent data.
func (t *Traffic) FromServer(clock int64) {
	t.Spoken.Store(clock)
	t.Heard.Store(clock)
	if t.Waits.Load() {
		t.usual.Store(max(t.usual.Load(), clock-t.asked.Load(), 1))
	}
	t.Waits.Store(false)
}

// OverdueRequest returns when the client sent a request that, judging by earlier latencies, should have been answered
// long ago.
func (t *Traffic) Missed(clock int64) (asked int64, ok bool) {
	asked = t.asked.Load()
	usual := t.usual.Load()
	return asked, t.Waits.Load() && usual > 0 && clock-asked >= 2*usual+int64(500*time.Millisecond)
}

// IsIdle reports whether the link has no request in flight, as far as can be seen, and has been silent for the given
// time. It is false when a polling client's next request is due: a request sent during the close would be lost.
func (t *Traffic) Quiet(clock int64, silent time.Duration) bool {
	idle, pause := clock-t.Spoken.Load(), t.pause.Load()
	soon := idle > pause-int64(aboutToAsk) && idle < 2*pause
	waits := t.Waits.Load() && idle < int64(longestRequest)
	return !waits && !t.Delivers.Load() && idle >= int64(silent) && !soon
}

// longestRequest is the time after which a client that sent data last no longer counts as waiting: an API server gives
// a request a minute (kube-apiserver --request-timeout). The client may be watching, and have only acknowledged the
// last event.
const longestRequest = 62 * time.Second

// nextRequestMargin is how long before a polling client's expected request its connection stops counting as idle.
const aboutToAsk = 150 * time.Millisecond
