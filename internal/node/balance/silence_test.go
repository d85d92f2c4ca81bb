package balance

import (
	"testing"
	"time"
)

func TestSilenceBeginsWithTheFirstQuestionThatNothingFollowed(t *testing.T) {
	epoch := time.Now()
	at := func(s float64) time.Time { return epoch.Add(time.Duration(s * float64(time.Second))) }
	type event struct {
		at      float64
		reacted bool
	}
	asked, reacted := false, true
	for _, tt := range []struct {
		name   string
		events []event
		now    float64
		want   time.Duration
	}{
		{"nobody asked", nil, 100, 0},
		{"a question without a reaction", []event{{1, asked}}, 3, 2 * time.Second},
		{"the first of several counts", []event{{1, asked}, {2, asked}}, 3, 2 * time.Second},
		{"also if it is known later", []event{{2, asked}, {1, asked}}, 3, 2 * time.Second},
		{"a reaction ends it", []event{{1, asked}, {2, reacted}}, 3, 0},
		{"a reaction speaks for questions that were asked before and are given up later", []event{{2, reacted}, {1, asked}}, 3, 0},
		{"a reaction from before speaks for none", []event{{2, asked}, {1, reacted}}, 3, time.Second},
		{"what was lost alone long ago does not count", []event{{1, asked}, {100, asked}}, 101, time.Second},
		{"one question after the other does", []event{{1, asked}, {5, asked}, {9, asked}}, 10, 9 * time.Second},
	} {
		var s silence
		for _, e := range tt.events {
			if e.reacted {
				s.recordResponse(at(e.at))
			} else {
				s.recordRequest(at(e.at))
			}
		}
		if got := s.duration(at(tt.now)); got != tt.want {
			t.Errorf("%s: silent for %s, want %s", tt.name, got, tt.want)
		}
	}
}
