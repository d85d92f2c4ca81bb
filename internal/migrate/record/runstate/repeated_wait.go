package runstate

import (
	"slices"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// RepeatsWait reports whether the latest process has only found that the run still waits for the same approval, or is still in the same pause.
func (r Record) RepeatsWait() bool {
	var latest string
	for _, e := range slices.Backward(r.Entries) {
		isWait := e.Result == EndedWaiting || e.Result == EndedPaused

		switch {
		case e.Kind == journal.Note && isWait:
			var note journal.NoteDetail
			_ = e.Decode(&note) // without a text, the step alone decides

			wait := e.Step + " " + e.Result + " " + note.What
			if latest != "" {
				return wait == latest
			}
			latest = wait

		case e.Kind == journal.Ended && !isWait, e.Kind == journal.Intent, e.Kind == journal.Outcome, e.Kind == journal.Gate:
			return false
		}
	}

	return false
}
