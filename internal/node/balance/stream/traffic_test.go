package stream

import (
	"testing"
	"time"
)

func TestAConnectionIsQuietBetweenRequests(t *testing.T) {
	const ms = int64(time.Millisecond)
	var link Traffic
	quiet := func(at int64) bool { return link.IsIdle(at*ms, 300*time.Millisecond) }
	link.FromServer(0)
	if quiet(299) || !quiet(300) {
		t.Error("after a greeting: want quiet after 300 ms")
	}
	link.FromClient(500 * ms)
	if quiet(60_000) || !quiet(63_000) {
		t.Error("want quiet only after the longest time for which an answer may take")
	}
	link.FromServer(60_000 * ms)
	// The client asks 500 ms after an answer.
	for at, want := range map[int64]bool{60_299: false, 60_300: true, 60_350: true, 60_360: false, 60_510: false, 60_999: false, 61_000: true} {
		if got := quiet(at); got != want {
			t.Errorf("%d ms after the answer: quiet %t, want %t", at-60_000, got, want)
		}
	}
	link.Delivering.Store(true)
	if quiet(70_000) {
		t.Error("quiet while the client has yet to take an answer")
	}
}

func TestAnAnswerIsMissedByWhatIsUsual(t *testing.T) {
	const ms = int64(time.Millisecond)
	var link Traffic
	link.FromServer(0)
	link.FromClient(1000 * ms)
	if _, missed := link.OverdueRequest(100_000 * ms); missed {
		t.Error("missed although the link never had an answer")
	}
	link.FromServer(1100 * ms) // 100 ms are usual
	link.FromClient(2000 * ms)
	link.FromClient(2100 * ms)
	if _, missed := link.OverdueRequest(2690 * ms); missed {
		t.Error("missed within twice the usual time and half a second")
	}
	if asked, missed := link.OverdueRequest(2700 * ms); !missed || asked != 2000*ms {
		t.Errorf("missed %t, asked at %d ms; want true and 2000", missed, asked/ms)
	}
}
