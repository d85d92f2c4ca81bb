package reconcile

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// IsSoakNews reports whether a wait is for a soak whose end differs enough from the one that was announced to be announced again.
func IsSoakNews(w roll.Wait, announced time.Time) bool {
	return w.IsSoak && w.What != "" && w.Until.Sub(announced).Abs() >= time.Minute
}

// noteSoak journals until when the roll waits for the soak, so that muster status can tell.
func (s *supervisor) noteSoak() error {
	w := s.soak
	if !IsSoakNews(w, s.notedSoakEnd) {
		return nil
	}
	s.notedSoakEnd = w.Until

	e := journal.Entry{Kind: journal.Note, Step: journal.StepKey(s.step), Action: s.action, Result: runstate.ResultSoak}
	return s.d.appendEntry(e, runstate.SoakNote{What: w.What, Until: w.Until.UTC()})
}

// noteLimits journals each change of --max-away and --soak once, when a roll of workers first applies it.
func (s *supervisor) noteLimits(c runstate.Control) error {
	if s.step.ID.Replaces() != cluster.RoleNode {
		return nil
	}

	for _, change := range c.Limits() {
		if slices.Contains(s.notedLimits, change) {
			continue
		}
		s.notedLimits = append(s.notedLimits, change)
		if s.d.hasNotedLimit(change) {
			continue
		}

		s.soak, s.notedSoakEnd = roll.Wait{}, time.Time{} // the roll reports the end of the soak anew
		if err := s.d.writeNote(s.step, runstate.ResultLimit, change.String()); err != nil {
			return err
		}
	}

	return nil
}

// hasNotedLimit reports whether an earlier roll has journaled a change.
func (d *driver) hasNotedLimit(change runstate.LimitChange) bool {
	return slices.ContainsFunc(d.journal.Entries(), func(e journal.Entry) bool {
		var note journal.NoteDetail
		isLater := e.Result == runstate.ResultLimit && !e.Time.Before(change.At)
		return isLater && e.Decode(&note) == nil && note.What == change.String()
	})
}
