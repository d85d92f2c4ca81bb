package reconcile

import (
	"cmp"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

const (
	// longWait is how long a wait lasts before it is journaled, and the least time between two such notes.
	longWait = time.Minute
	// rewordInterval is that time if only the text of a wait has changed.
	rewordInterval = 5 * time.Minute
)

// longWaits has what a roll waits for, apart from the soak.
type longWaits struct {
	mu        sync.Mutex // guards bySubject
	bySubject map[string]roll.Wait

	// noted is the wait that the journal has since notedAt. Only the roll's own goroutine uses them.
	noted   roll.Wait
	notedAt time.Time
}

func (l *longWaits) set(w roll.Wait) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.bySubject == nil {
		l.bySubject = map[string]roll.Wait{}
	}

	l.bySubject[w.Subject] = w
	if w.What == "" || w.IsSoak {
		delete(l.bySubject, w.Subject)
	}
}

// first returns the oldest long wait, or the oldest that a PodDisruptionBudget causes; zero if there is none.
func (l *longWaits) first() (first roll.Wait) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, w := range l.bySubject {
		order := cmp.Or(lists.TrueFirst(w.Budget != "", first.Budget != ""), w.Since.Compare(first.Since), cmp.Compare(w.Subject, first.Subject))
		if !w.Since.IsZero() && time.Since(w.Since) >= longWait && (first.What == "" || order < 0) {
			first = w
		}
	}

	return first
}

// noteWait journals what the roll has been waiting for, and that it no longer does, so that muster status can tell.
func (s *supervisor) noteWait() error {
	w, l := s.waits.first(), &s.waits
	if s.soak.What != "" { // which is what the drains wait for
		w = roll.Wait{}
	}

	interval := longWait
	switch {
	case w.What == l.noted.What:
		return nil
	case w.What == "":
		interval = 0
	case w.Subject == l.noted.Subject:
		interval = rewordInterval
	}
	if time.Since(l.notedAt) < interval {
		return nil
	}
	l.noted, l.notedAt = w, time.Now()

	e := journal.Entry{Kind: journal.Note, Step: journal.StepKey(s.step), Action: s.action, Result: runstate.ResultWait}
	return s.d.appendEntry(e, runstate.WaitNote{What: cmp.Or(redact.Text(w.What), "the wait has ended"), Since: w.Since.UTC()})
}
