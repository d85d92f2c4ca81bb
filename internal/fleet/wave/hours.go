package wave

import (
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // the image of a Job has no zones, nor has Windows
)

// Hours is a weekly maintenance window: "[DAYS] FROM-TO [ZONE]", such as "Mon-Thu,Sat 22:00-04:00 Europe/Berlin".
// Without days every day counts, and the zone defaults to UTC. A window past midnight belongs to the day on which it
// begins. An empty window is always open.
type Hours string

// Check returns an error if h is not a maintenance window such as "Mon-Fri 09:00-17:00 Europe/Berlin".
func (h Hours) Check() error {
	if _, err := h.parse(); err != nil {
		return fmt.Errorf("hours %.60q: %w; write them like 'Mon-Fri 09:00-17:00 Europe/Berlin'", string(h), err)
	}
	return nil
}

// Open reports whether t is within the maintenance window. A window that does not parse is never open.
func (h Hours) Open(t time.Time) bool {
	w, err := h.parse()
	if err != nil {
		return false
	}
	t = t.In(w.zone)
	minute, today, yesterday := t.Hour()*60+t.Minute(), w.days[t.Weekday()], w.days[(t.Weekday()+6)%7]
	if w.from < w.to {
		return today && w.from <= minute && minute < w.to
	}
	return today && w.from <= minute || yesterday && minute < w.to
}

type window struct {
	days     [7]bool // by time.Weekday
	from, to int     // minutes after midnight
	zone     *time.Location
}

const midnight = 24 * 60

func (h Hours) parse() (w window, err error) {
	w = window{days: [7]bool{true, true, true, true, true, true, true}, to: midnight, zone: time.UTC}
	words := strings.Fields(string(h))
	if len(words) == 0 {
		return w, nil
	}
	if len(words) > 1 && !strings.Contains(words[0], ":") {
		if w.days, err = parseWeekdayRanges(words[0]); err != nil {
			return w, err
		}
		words = words[1:]
	}
	from, to, _ := strings.Cut(words[0], "-")
	if w.from, w.to = minuteOf(from), minuteOf(to); w.from < 0 || w.from == midnight || w.to < 0 || w.from == w.to {
		return w, fmt.Errorf("%.20q is not a time range", words[0])
	}
	// Local would be another zone on each machine.
	zone := strings.Join(words[1:], " ")
	if w.zone, err = time.LoadLocation(zone); err != nil || zone == "Local" {
		return w, fmt.Errorf("%.40q is not a time zone", zone)
	}
	return w, nil
}

// minuteOf reads a time of day; -1 if it is none.
func minuteOf(text string) int {
	if text == "24:00" {
		return midnight
	}
	t, err := time.Parse("15:04", text)
	if err != nil {
		return -1
	}
	return t.Hour()*60 + t.Minute()
}

func parseWeekdayRanges(text string) (days [7]bool, err error) {
	names := []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}
	for span := range strings.SplitSeq(strings.ToLower(text), ",") {
		first, last, several := strings.Cut(span, "-")
		if !several {
			last = first
		}
		from, to := slices.Index(names, first), slices.Index(names, last)
		if from < 0 || to < 0 {
			return days, fmt.Errorf("%.20q is not a day or a range of days", span)
		}
		for n := range (to-from+7)%7 + 1 {
			days[(from+n)%7] = true
		}
	}
	return days, nil
}
