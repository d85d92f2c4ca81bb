package storetest

import "net/http"

// A Fault is what a flaky server does with a request.
type Fault int

// The faults.
const (
	NoFault Fault = iota
	Throttled
	Unavailable
	LostResponse // the request is carried out
)

// maxFaults is how often the same request fails: less often than a driver tries it. Otherwise one of several
// concurrent clients can draw a fault at each of its attempts.
const maxFaults = 4

// Faults has a fake server fail three requests in eleven. The zero value is ready to use; it is not safe for concurrent use.
type Faults struct {
	requests int
	failed   map[string]int
}

// Next returns the fault for a request.
func (f *Faults) Next(r *http.Request) Fault {
	f.requests++
	fault := map[int]Fault{3: Throttled, 6: Unavailable, 9: LostResponse}[f.requests%11]
	request := r.Method + " " + r.URL.String() + " " + r.Header.Get("If-Match")
	if fault == NoFault || f.failed[request] == maxFaults {
		return NoFault
	}
	if f.failed == nil {
		f.failed = make(map[string]int)
	}
	f.failed[request]++
	return fault
}
