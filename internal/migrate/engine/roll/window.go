package roll

import (
	"slices"
	"time"
)

// A Window ends a roll at a time of the operator's choice. The zero value never does.
type Window struct {
	// LastStart is when a replacement would no longer end in time. From then on none begins in a group with a limit, and the roll
	// returns [ErrPaused] when none is in progress. Successors that are launched together are never split.
	LastStart time.Time
	// End is when the roll pauses as it does on [Controls.Pause], except that it first waits for the pods that it has evicted.
	End time.Time
}

func (v *view) isPast(t time.Time) bool { return !t.IsZero() && !v.Time.Before(t) }

// mustPauseNow reports whether the roll pauses without finishing the replacements in progress.
func (v *view) mustPauseNow() bool {
	lacksPods := slices.ContainsFunc(v.Absences, func(a Absence) bool { return a.LacksPods })
	isOverdue := v.isPast(v.Window.End) && !lacksPods

	return (v.Pause || isOverdue) && v.pausesMidway()
}

// endsInWindow reports whether the replacement of an instance would end in time if it began now.
func (v *view) endsInWindow(i *instanceView) bool {
	last := v.Window.LastStart
	if last.IsZero() {
		return true
	}

	outlastsWindow := i.isHealthy() && v.Soak.Keeps[i.Node.Name] && v.Soak.Until.After(last)
	return !v.isPast(last) && !outlastsWindow
}
