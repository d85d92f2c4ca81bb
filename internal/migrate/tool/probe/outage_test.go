package probe

import (
	"strings"
	"testing"
	"time"
)

func TestAnOutageNeedsSeveralFailuresOnEveryPath(t *testing.T) {
	// Each character is a probe, 10 s after the one before: + is answered, - fails, and a space is not sent.
	for _, tt := range []struct {
		paths            []string
		current, longest time.Duration
	}{
		{[]string{"+--+--"}, 0, 0},
		{[]string{"+---+"}, 0, 30},
		{[]string{"+----"}, 40, 40},
		{[]string{"+---+++", "++++---"}, 0, 0},
		{[]string{"+-----", "++---+"}, 0, 40},
		{[]string{"+--    --+"}, 0, 0},
	} {
		var m Meter
		for i := range tt.paths[0] {
			for _, path := range tt.paths {
				if path[i] != ' ' {
					m.Add("operator", Path(path), Sample{Began: time.Unix(int64(10*i), 0), Err: strings.Trim(path[i:i+1], "+")})
				}
			}
			m.Take() // which hides no outage
		}
		if current, longest := m.Outages("operator"); current.Length != tt.current*time.Second || longest.Length != tt.longest*time.Second {
			t.Errorf("%q: got %v and %v", tt.paths, current, longest)
		}
	}
}
