package runstate

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// SoakNote is the detail of a note with the result [ResultSoak].
type SoakNote struct {
	journal.NoteDetail
	// Until is when the run goes on.
	Until time.Time `json:"until"`
}

// SoakEnd returns when the soak ends that the run's process waits for; zero if it waits for none.
func (r Record) SoakEnd(now time.Time) time.Time {
	if r.Control.SoakTime(r.Plan.Problem.Soak()) == 0 {
		return time.Time{}
	}

	for _, e := range slices.Backward(r.Entries) {
		if beginsOrEndsRoll(e) || e.Kind == journal.Note && e.Result == ResultLimit {
			break
		}

		var note SoakNote
		if e.Kind == journal.Note && e.Result == ResultSoak && e.Decode(&note) == nil {
			if now.Before(note.Until) {
				return note.Until
			}
			break
		}
	}

	return time.Time{}
}

// EndSoak returns the command that ends the soak early.
func (c Commands) EndSoak() shell.Line { return c.Muster("reconcile limit").Add("--soak 0") }
