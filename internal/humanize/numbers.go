package humanize

import (
	"fmt"
	"strconv"
	"time"
)

// Count formats a number of things whose plural ends in s: "1 node", "2,000 nodes".
func Count(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return Thousands(n) + " " + what
}

// Thousands groups the digits of a count with commas: "13,432".
func Thousands(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Minutes formats an estimate or an age: "1 h 38 min".
func Minutes(n int) string {
	switch h, m := n/60, n%60; {
	case h == 0:
		return fmt.Sprintf("%d min", m)
	case m == 0:
		return fmt.Sprintf("%d h", h)
	default:
		return fmt.Sprintf("%d h %d min", h, m)
	}
}

// Duration formats a measured time or a timeout: "85 ms", "22.4 s", "5 min 30 s", "1 h 14 min", "3 days".
func Duration(d time.Duration) string {
	const day = 24 * time.Hour
	switch seconds := int(d.Round(time.Second).Seconds()); {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case seconds < 60:
		return fmt.Sprintf("%g s", float64(d.Round(100*time.Millisecond).Milliseconds())/1000)
	case seconds < 3600 && seconds%60 != 0:
		return fmt.Sprintf("%d min %d s", seconds/60, seconds%60)
	case d < 3*day:
		return Minutes(seconds / 60)
	default:
		return Count(int(d/day), "day")
	}
}
