package humanize

import (
	"strings"
	"testing"
	"time"
)

func TestFormatting(t *testing.T) {
	for _, tt := range []struct{ got, want string }{
		{Clip("short", 5), "short"},
		{Clip("longer", 5), "longe..."},
		{Clip("naïve", 3), "na..."},
		{Short(strings.Repeat("x", 81)), strings.Repeat("x", 80) + "..."},
		{Line(" two\r\n\tlines\xff "), "two lines"},
		{Line(strings.Repeat("x", 241)), strings.Repeat("x", 240) + "..."},
		{Count(1, "node"), "1 node"},
		{Count(0, "node"), "0 nodes"},
		{Thousands(999), "999"},
		{Thousands(1013432), "1,013,432"},
		{Thousands(-432), "-432"},
		{Count(2000, "node"), "2,000 nodes"},
		{Duration(85 * time.Millisecond), "85 ms"},
		{Duration(21960 * time.Millisecond), "22 s"},
		{Duration(22420 * time.Millisecond), "22.4 s"},
		{Duration(59990 * time.Millisecond), "1 min"},
		{Duration(330 * time.Second), "5 min 30 s"},
		{Duration(74*time.Minute + 9*time.Second), "1 h 14 min"},
		{Duration(80 * time.Hour), "3 days"},
		{Minutes(59), "59 min"},
		{Minutes(120), "2 h"},
		{Minutes(98), "1 h 38 min"},
	} {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}

func TestDistance(t *testing.T) {
	tests := []struct {
		a, b string
		want int
	}{{"plan", "plan", 0}, {"plna", "plan", 1}, {"", "abc", 3}, {"cluster", "clusters", 1}, {"cluster", "clutser", 1}, {"describe", "descrieb", 1}, {"audit", "edit", 2}}
	for _, tt := range tests {
		if got := Distance(tt.a, tt.b); got != tt.want || Distance(tt.b, tt.a) != got {
			t.Errorf("Distance(%q, %q) = %d, %d the other way; want %d", tt.a, tt.b, got, Distance(tt.b, tt.a), tt.want)
		}
	}
}
