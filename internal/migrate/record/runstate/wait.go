package runstate

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// WaitNote is the detail of a note with the result [ResultWait].
type WaitNote struct {
	journal.NoteDetail
	// Since is when the wait began. It is zero in the note that the wait has ended.
	Since time.Time `json:"since,omitzero"`
}

// A Wait is what holds a roll up, other than the soak.
type Wait struct {
	What  string    `json:"what"`
	Since time.Time `json:"since"`
}

// lastWait returns what the roll in progress has last said that it waits for; zero if it waits for nothing.
func (r Record) lastWait() Wait {
	for _, e := range slices.Backward(r.Entries) {
		if beginsOrEndsRoll(e) {
			break
		}

		var note WaitNote
		if e.Kind != journal.Note || e.Result != ResultWait || e.Decode(&note) != nil {
			continue
		}
		if note.Since.IsZero() {
			break
		}

		return Wait{note.What, note.Since}
	}

	return Wait{}
}

func beginsOrEndsRoll(e journal.Entry) bool {
	return e.Kind == journal.Begun || e.Action == RollID && (e.Kind == journal.Intent || e.Kind == journal.Outcome)
}
