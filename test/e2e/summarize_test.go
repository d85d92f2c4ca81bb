//go:build linux

package e2e

import (
	"testing"
	"time"
)

func TestSummarize(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(1000+second), 0) }
	ok := func(began, ended int) sample { return sample{began: at(began), ended: at(ended)} }
	failed := func(began, ended int) sample { return sample{began: at(began), ended: at(ended), failure: "refused"} }

	for _, tt := range []struct {
		name                   string
		samples                []sample // judged from second 10 to second 20
		wantFailed, wantOutage int
	}{
		{"a node that starts", []sample{failed(11, 11), ok(17, 17), failed(12, 18), ok(19, 19)}, 0, 2},
		{"slow answers", []sample{ok(10, 10), ok(11, 18), ok(19, 19)}, 0, 8},
		{"failures between successes", []sample{ok(11, 11), failed(12, 12), failed(13, 13), ok(16, 16), ok(19, 19)}, 2, 5},
		{"an outage that does not end", []sample{ok(11, 11), ok(30, 30)}, 0, 9},
		{"an outage that began earlier", []sample{ok(1, 1), failed(2, 2), ok(16, 16), ok(19, 19)}, 0, 6},
	} {
		got := summarize(tt.samples, at(10), at(20))
		if len(got.failed) != tt.wantFailed || got.longest.length != time.Duration(tt.wantOutage)*time.Second {
			t.Errorf("%s: %d failed, longest outage %v; want %d, %d s", tt.name, len(got.failed), got.longest.length, tt.wantFailed, tt.wantOutage)
		}
	}
}
