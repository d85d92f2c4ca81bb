package reconcile

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/transcript"
)

// The transcripts in testdata have these commands:
//
//	run, rollback, abort   a run in that direction: what it changed, and how it ended
//	gate STEP VERDICT      what a gate after each action of the step says from now on
//	release                let the run pass the hold that it is at
//	edit                   somebody else changes the spec
//	cluster                what the cluster is now
func TestTranscripts(t *testing.T) {
	transcript.Each(t, func(t *testing.T, trace transcript.Path) {
		synctest.Test(t, func(t *testing.T) {
			s := newSetup()
			trace.Play(t, map[string]transcript.Command{
				"run":      s.runCommand(t, journal.Forward),
				"rollback": s.runCommand(t, journal.Back),
				"abort":    s.runCommand(t, journal.Abort),
				"gate": func(args string) (string, error) {
					step, verdict, _ := strings.Cut(args, " ")
					gate := answers("the node works", time.Minute, func() (journal.Verdict, string) { return journal.Verdict(verdict), "says the story" })
					s.during(plan.StepID(step), func(a *Action) { a.Gates = append(a.Gates, gate) })
					return "", nil
				},
				"approve": func(string) (string, error) {
					at, err := s.record(t).Status(lockState(t, s.store))
					if err != nil {
						return "", err
					}
					step, _, err := runstate.ApproveNext(t.Context(), s.store, at, runstate.Request{By: "ann"})
					return step, err
				},
				"edit":    func(string) (string, error) { return "", s.backend.change(func(c *fakeCluster) { c.Edits++ }) },
				"cluster": func(string) (string, error) { return strings.ReplaceAll(s.backend.t.state().String(), "; ", "\n"), nil },
			})
		})
	})
}

// runCommand returns the transcript command that runs in a direction.
func (s *setup) runCommand(t *testing.T, direction journal.Direction) transcript.Command {
	return func(string) (string, error) {
		before := len(s.backend.t.Trace)
		s.cfg.Direction = direction
		r, err := Run(t.Context(), s.cfg)
		if isRefused(err) {
			r, err = Result{Ended: "refused", Why: err.Error()}, nil
		}
		end := strings.TrimSuffix("=> "+r.Ended+": "+r.Why, ": ")
		return strings.Join(slices.Concat(s.backend.t.Trace[before:], []string{end}, r.Changed), "\n"), err
	}
}
