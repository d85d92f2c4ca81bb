// Package stall detects periods in which this machine did not run a lab's processes, and decides which failures those
// periods can explain.
//
// A lab puts a whole cluster on one machine, so an overloaded machine trips the same deadlines as a broken cluster. The
// evidence for a stall comes from the clock and the kernel's scheduler, never from the cluster: a process that hangs,
// crashes or answers wrongly is not stalled. A failure that a stall explains is unknown, not a success.
package stall

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// Stall is a period in which at least one of a lab's processes was ready to run and mostly did not.
type Stall struct {
	Began time.Time     `json:"began"`
	Lasts time.Duration `json:"lastsNs"`
	// Delay is the longest time within it for which a process was held up at once.
	Delay time.Duration `json:"longestDelayNs"`
}

func (s Stall) ended() time.Time { return s.Began.Add(s.Lasts) }

// maxRecovery bounds the time that a cluster gets after a stall to pass its health checks again and rejoin its gossip mesh.
const maxRecovery = 10 * time.Second

// withRecovery returns the stall extended by the time in which its effects may still be seen.
func (s Stall) withRecovery() Stall {
	s.Lasts += min(2*s.Lasts, maxRecovery)
	return s
}

// History is a list of stalls that do not overlap, oldest first.
type History []Stall

// Add adds a stall that does not end before the last one begins, and merges it with those that it touches. Like append,
// it may reuse the memory of h.
func (h History) Add(s Stall) History {
	ended := s.ended()
	for len(h) > 0 && !h[len(h)-1].ended().Before(s.Began) {
		last := h[len(h)-1]
		h = h[:len(h)-1]
		s.Began, ended, s.Delay = earlier(s.Began, last.Began), later(ended, last.ended()), max(s.Delay, last.Delay)
	}
	s.Lasts = ended.Sub(s.Began)
	return append(h, s)
}

// Between returns how much of the time between from and to was stalled.
func (h History) Between(from, to time.Time) (stalled time.Duration) {
	for _, s := range h {
		stalled += max(0, earlier(to, s.ended()).Sub(later(from, s.Began)))
	}
	return stalled
}

// affectedTime returns how much of the time between from and to was stalled or spent recovering.
func (h History) affectedTime(from, to time.Time) time.Duration {
	var extended History
	for _, s := range h {
		extended = extended.Add(s.withRecovery())
	}
	return extended.Between(from, to)
}

// Describe returns a clause that says how long the machine stalled between from and to.
func (h History) Describe(from, to time.Time) string {
	return fmt.Sprintf("this machine stalled for %s of %s", humanize.Duration(h.Between(from, to)), humanize.Duration(to.Sub(from)))
}

// FirstLongStall returns the first stall after a time that delayed a process for as long as a probe may take. An outage
// could have come and gone in it without a probe failing.
func (h History) FirstLongStall(after time.Time) (Stall, bool) {
	return lists.Find(h, func(s Stall) bool { return s.Delay >= probe.DefaultTimeout && s.ended().After(after) })
}

// ExplainsTimeout reports whether something that was awaited between from and to lost over a third of that time to stalls.
// A lab's deadlines are several times what a sound cluster needs, so a smaller loss is no excuse.
func (h History) ExplainsTimeout(from, to time.Time) bool {
	return h.affectedTime(from, to) > to.Sub(from)/3
}

// requestTimeout is the deadline of the single requests that a lab's operations are made of.
const requestTimeout = 3 * time.Second

// ExplainsError reports whether an operation that ran between from and to may have failed because of stalls: by its own
// deadline, or by that of its last request.
func (h History) ExplainsError(from, to time.Time) bool {
	return h.ExplainsTimeout(from, to) || h.ExplainsTimeout(later(from, to.Add(-requestTimeout)), to)
}

// Error is an error that stalls explain.
type Error struct {
	Err     error
	Stalled string // see [History.Describe]
}

func (e *Error) Error() string { return fmt.Sprintf("%v (%s)", e.Err, e.Stalled) }
func (e *Error) Unwrap() error { return e.Err }

// Annotate wraps the error of an operation that ran between from and to in an [*Error], if stalls explain it.
func (h History) Annotate(err error, from, to time.Time) error {
	if err == nil || !h.ExplainsError(from, to) {
		return err
	}
	return &Error{Err: err, Stalled: h.Describe(from, to)}
}

// ExplainsProbe reports whether a probe may have failed because of a stall.
func (h History) ExplainsProbe(failed probe.Sample) bool {
	if failed.IsDefiniteFailure() {
		return false
	}
	// Took leaves out the retries after a cut connection, which may have timed out.
	ended := failed.Began.Add(max(failed.Took, probe.DefaultTimeout))
	return slices.ContainsFunc(h, func(s Stall) bool { return s.Began.Before(ended) && s.withRecovery().ended().After(failed.Began) })
}

// ExplainsLoss reports whether a worker might have kept a path without the stalls: whether they explain every failure of
// one of its paths during the loss. failures are that worker's, in the order of their arrival.
func (h History) ExplainsLoss(loss probe.Loss, failures []probe.Sample) bool {
	explained := make(map[probe.Path]bool)
	during := make(map[probe.Path]bool) // paths that have failed since the loss began
	for _, s := range failures {
		switch {
		case s.RetrySucceeded, loss.Lasts > 0 && s.Began.After(loss.Began.Add(loss.Lasts)):
		case during[s.Path]:
			explained[s.Path] = explained[s.Path] && h.ExplainsProbe(s)
		default: // until it fails again, a path is down because of its latest failure
			explained[s.Path] = h.ExplainsProbe(s)
			during[s.Path] = !s.Began.Add(s.Took).Before(loss.Began)
		}
	}
	return slices.Contains(slices.Collect(maps.Values(explained)), true)
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
