package reconcile

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// shownFailures collects the failures that a run shows.
type shownFailures struct {
	Progress
	text string
}

func (s *shownFailures) Outcome(_ Action, failure string) { s.text += failure }

// failingRoll is a roll that stops with an error, and whose cleanup finds evidence.
type failingRoll struct {
	err      error
	evidence string
}

func (r failingRoll) Run(context.Context) error { return r.err }

func (r failingRoll) CleanUp(context.Context) (string, error) { return r.evidence, nil }

func TestASecretInAnErrorIsNeitherShownNorJournalled(t *testing.T) {
	refused := errors.New("refused: password=sesame")
	for name, fail := range map[string]func(*Action){
		"action": func(a *Action) {
			a.Do = func(context.Context, func(string)) error { return refused }
		},
		"roll": func(a *Action) {
			a.Roll = &Roll{New: func(Supervisor, roll.Journal) Roller { return failingRoll{refused, "console: token=sesame"} }}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSetup()
			if err := s.cfg.validate(); err != nil {
				t.Fatal(err)
			}
			shown := &shownFailures{Progress: s.cfg.Progress}
			s.cfg.Progress = shown
			s.during("expose", fail)
			why, journal := s.run(t).Why, ""
			for _, e := range s.record(t).Entries {
				journal += string(e.Detail)
			}
			for where, text := range map[string]string{"result": why, "terminal": shown.text, "journal": journal} {
				if strings.Contains(text, "sesame") || !strings.Contains(text, "password=(secret)") {
					t.Errorf("%s: the %s has %s", name, where, text)
				}
			}
		})
	}
}
