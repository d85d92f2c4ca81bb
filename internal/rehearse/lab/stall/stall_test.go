package stall

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
func at(s float64) time.Time          { return time.Unix(1000, 0).Add(seconds(s)) }

// frozen returns a stall in which nothing ran.
func frozen(from, to float64) Stall {
	return Stall{Began: at(from), Lasts: seconds(to - from), Delay: seconds(to - from)}
}

func timedOut(path probe.Path, began float64) probe.Sample {
	return probe.Sample{Path: path, Began: at(began), Took: probe.DefaultTimeout, Err: "read tcp: i/o timeout"}
}

func failed(path probe.Path, began float64, err string) probe.Sample {
	return probe.Sample{Path: path, Began: at(began), Took: time.Millisecond, Err: err}
}

const refused = "dial tcp 127.0.0.1:6443: connect: connection refused"

func TestAddMergesStallsThatTouch(t *testing.T) {
	var h History
	for _, s := range []Stall{frozen(0, 1), frozen(5, 6), frozen(7, 8), frozen(5.5, 9), frozen(9, 10), frozen(20, 21)} {
		h = h.Add(s)
	}
	want := History{frozen(0, 1), {Began: at(5), Lasts: seconds(5), Delay: seconds(3.5)}, frozen(20, 21)}
	if diff := cmp.Diff(want, h); diff != "" {
		t.Error(diff)
	}
	if got, want := h.Describe(at(0.5), at(7)), "this machine stalled for 2.5 s of 6.5 s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestExplainsProbe(t *testing.T) {
	h := History{frozen(10, 11), frozen(40, 60)}
	for _, tt := range []struct {
		name   string
		sample probe.Sample
		want   bool
	}{
		{"it ended before the stall", timedOut(probe.ByName, 7), false},
		{"it ran into the stall", timedOut(probe.ByName, 9), true},
		{"its retries ran into the stall", failed(probe.ByName, 9.9, "EOF"), true},
		{"soon after a short stall", timedOut(probe.ByName, 12.5), true},
		{"later after a short stall", timedOut(probe.ByName, 13.5), false},
		{"while the cluster recovers from a long stall", timedOut(probe.ByName, 69), true},
		{"after the longest recovery", timedOut(probe.ByName, 71), false},
		{"nothing listened", failed(probe.ByName, 50, refused), false},
		{"nothing listened at any address", failed(probe.ByName, 50, refused+"\n"+refused), false},
		{"one address timed out", failed(probe.ByName, 50, refused+"\ndial tcp: i/o timeout"), true},
		{"the name had no address", failed(probe.ByName, 50, "api "+probe.NoAddress), false},
	} {
		if got := h.ExplainsProbe(tt.sample); got != tt.want {
			t.Errorf("%s: explained %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestExplainsLoss(t *testing.T) {
	const name, lb = probe.ByName, probe.LoadBalancer
	h := History{frozen(10, 12)} // the cluster has until 16 to recover
	for _, tt := range []struct {
		name         string
		began, lasts float64
		failures     []probe.Sample
		want         bool
	}{
		{"both paths time out in the stall", 10, 2, []probe.Sample{timedOut(name, 10), timedOut(lb, 10)}, true},
		{"an outage before the stall", 2, 2, []probe.Sample{timedOut(name, 2), timedOut(lb, 2)}, false},
		{"an outage that began before the stall", 6, 6, []probe.Sample{timedOut(name, 6), timedOut(lb, 6), timedOut(name, 10), timedOut(lb, 10)}, false},
		{"an outage that outlasts the stall", 10, 9, []probe.Sample{timedOut(name, 10), timedOut(lb, 10), timedOut(name, 17), timedOut(lb, 17)}, false},
		{"an outage that never ends", 10, 0, []probe.Sample{timedOut(name, 10), timedOut(name, 17)}, false},
		{"a later outage is not part of this loss", 10, 2, []probe.Sample{timedOut(name, 10), timedOut(name, 17)}, true},
		{"an earlier outage is not part of this loss", 10, 2, []probe.Sample{timedOut(name, 2), timedOut(name, 10)}, true},
		{"nothing listens, in the stall", 10, 2, []probe.Sample{failed(name, 10, refused), failed(lb, 10, refused)}, false},
		{"one path is gone, and the other stalls", 10, 2, []probe.Sample{failed(lb, 9, refused), timedOut(name, 10), failed(lb, 11, refused)}, true},
		{"one path goes while the other waits to be probed again", 12.5, 0.1, []probe.Sample{timedOut(name, 10), failed(lb, 12.5, refused)}, true},
		{"no failure is known", 10, 2, nil, false},
	} {
		if got := h.ExplainsLoss(probe.Loss{Began: at(tt.began), Lasts: seconds(tt.lasts)}, tt.failures); got != tt.want {
			t.Errorf("%s: explained %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestExplainsWhatTookThirtySeconds(t *testing.T) {
	for _, tt := range []struct {
		name           string
		stalls         History
		timeout, error bool
	}{
		{"no stall", nil, false, false},
		{"a short one", History{frozen(5, 7)}, false, false},
		{"a long one", History{frozen(5, 15)}, true, true},
		{"many short ones", History{frozen(2, 3), frozen(7, 8), frozen(12, 13), frozen(17, 18)}, true, true},
		{"one during the last request", History{frozen(27, 30)}, false, true},
		{"one before it began", History{frozen(-60, -10)}, false, false},
		{"one after it failed", History{frozen(30, 60)}, false, false},
	} {
		if got := tt.stalls.ExplainsTimeout(at(0), at(30)); got != tt.timeout {
			t.Errorf("%s: timeout explained %v, want %v", tt.name, got, tt.timeout)
		}
		cause := errors.New("deadline exceeded")
		err := tt.stalls.Annotate(cause, at(0), at(30))
		if got := errors.As(err, new(*Error)); got != tt.error || !errors.Is(err, cause) {
			t.Errorf("%s: error %q explained %v, want %v", tt.name, err, got, tt.error)
		}
		if err := tt.stalls.Annotate(nil, at(0), at(30)); err != nil {
			t.Errorf("%s: a success became %v", tt.name, err)
		}
	}
}

func TestUnobserved(t *testing.T) {
	slow := Stall{Began: at(10), Lasts: seconds(20), Delay: seconds(0.5)}
	if s, found := (History{frozen(0, 5), slow}).FirstLongStall(at(6)); found {
		t.Errorf("%+v was before the migration, or let probes through", s)
	}
	if s, _ := (History{slow, frozen(40, 43)}).FirstLongStall(at(6)); s != frozen(40, 43) {
		t.Errorf("got %+v, want the stall of 3 s", s)
	}
}
