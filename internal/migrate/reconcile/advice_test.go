package reconcile

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

type advisingExecutor struct{ Executor }

func (advisingExecutor) AdviseApproval(_ context.Context, s plan.Planned) []string {
	return []string{"advice on " + s.ID}
}

type shownNotes struct {
	noProgress
	notes []string
}

func (p *shownNotes) Note(text string) { p.notes = append(p.notes, text) }

func TestARequestForApprovalComesWithTheExecutorsAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, shown := newScene(), &shownNotes{}
		s.cfg.Executor, s.cfg.Progress = advisingExecutor{s.cfg.Executor}, shown
		if r := s.run(t); r.Ended != EndedHolding || !slices.Contains(shown.notes, "advice on "+plan.StepRollControlPlane) {
			t.Errorf("ended %+v with the notes %q", r, shown.notes)
		}
	})
}
