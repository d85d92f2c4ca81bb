package cmdflags

import (
	"testing"
	"time"
)

func TestUntilTakesATimeOfDayATimestampOrADuration(t *testing.T) {
	now := time.Date(2027, 1, 9, 22, 0, 0, 0, time.FixedZone("CET", 3600))

	for text, want := range map[string]time.Duration{
		"23:30":                90 * time.Minute,
		"04:00":                6 * time.Hour,
		"21:55":                -5 * time.Minute,
		"2h":                   2 * time.Hour,
		"2027-01-10T21:00:00Z": 24 * time.Hour,
	} {
		if got, ok := parseUntil(text, now); !ok || got.Sub(now) != want {
			t.Errorf("%s is %s, %t; want %s from now", text, got, ok, want)
		}
	}
}

func TestUntilRefusesThePastAndWhatIsNoTime(t *testing.T) {
	for _, text := range []string{"", "0", "-1h", "16", "25:00", "4pm", "2020-01-01T00:00:00Z", "2099-01-01"} {
		if err := new(Until).Set(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
