package reconcile

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
)

// shownFailures collects the failures that a run shows.
type shownFailures struct {
	Progress
	text string
}

func (s *shownFailures) Outcome(_ Action, failure string) { s.text += failure }

func TestASecretInAnErrorIsNeitherShownNorJournalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene()
		if err := s.cfg.validate(); err != nil {
			t.Fatal(err)
		}
		shown := &shownFailures{Progress: s.cfg.Progress}
		s.cfg.Progress = shown
		s.during("expose", func(a *Action) {
			a.Do = func(context.Context, func(string)) error { return errors.New("refused: password=sesame") }
		})
		why, journal := s.run(t).Why, ""
		for _, e := range s.record(t).Entries {
			journal += string(e.Detail)
		}
		for where, text := range map[string]string{"result": why, "terminal": shown.text, "journal": journal} {
			if strings.Contains(text, "sesame") || !strings.Contains(text, "password=(secret)") {
				t.Errorf("the %s has %s", where, text)
			}
		}
	})
}
