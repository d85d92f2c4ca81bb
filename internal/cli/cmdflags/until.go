package cmdflags

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
)

// UntilFlag is the name of the flag that [Until.AddTo] adds.
const UntilFlag = "until"

// overnight is how far ahead a time of day may be on the next day. One that is further ahead has more likely just passed.
const overnight = 12 * time.Hour

// Until is the value of --until; zero if there is none.
type Until struct{ time.Time }

// AddTo adds --until to a command that migrates.
func (u *Until) AddTo(cmd *cobra.Command) {
	cmd.Flags().Var(u, UntilFlag, "begin nothing that would not end by this `time`, and pause: 16:00 in local time, 2027-01-09T16:00:00Z, or 2h from now; not remembered")
}

// Set refuses a time in the past.
func (u *Until) Set(text string) error {
	now := time.Now()

	until, ok := parseUntil(text, now)
	switch {
	case !ok:
		return errors.New("want a local time such as 16:00, a time such as 2027-01-09T16:00:00Z, or a duration such as 2h")
	case !until.After(now):
		return errors.New("that time has passed; it is now " + now.Format("2006-01-02 15:04 MST"))
	}

	u.Time = until
	return nil
}

func parseUntil(text string, now time.Time) (time.Time, bool) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.In(now.Location()), true
	}
	if d, err := time.ParseDuration(text); err == nil {
		return now.Add(d).Round(0), true // by the wall clock, which also runs while a laptop sleeps
	}

	clock, err := time.Parse("15:04", text)
	if err != nil {
		return time.Time{}, false
	}

	today := time.Date(now.Year(), now.Month(), now.Day(), clock.Hour(), clock.Minute(), 0, 0, now.Location())
	if tomorrow := today.AddDate(0, 0, 1); tomorrow.Sub(now) <= overnight {
		return tomorrow, true
	}

	return today, true
}

func (u *Until) String() string {
	if u.IsZero() {
		return ""
	}

	return u.Format(time.RFC3339)
}

// Type implements pflag's Value.
func (*Until) Type() string { return "time" }
