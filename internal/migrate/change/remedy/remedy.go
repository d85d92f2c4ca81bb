// Package remedy finds the fixes that end the blockers of a migration's previews, by trying them.
//
// A fix passes if a preview with it, and with all fixes that have passed before, lacks its blocker and has no new one. All fixes are tried
// together first, and in parts only if that fails. The package does no I/O of its own.
package remedy

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
)

// A Fix keeps an update from making a change. It has either an edit or an override.
type Fix struct {
	// Edit is an edit of the spec.
	Edit *drift.Edit
	// LeaveAlone is a type of task for a lifecycle override.
	LeaveAlone string
	// Overrides are the lifecycle overrides that leave this type alone. Default: [kops.LeaveAlone].
	Overrides string
}

// LifecycleOverrides returns those of the fix; empty for an edit.
func (f Fix) LifecycleOverrides() string {
	if f.Overrides != "" || f.LeaveAlone == "" {
		return f.Overrides
	}
	return kops.LeaveAlone(f.LeaveAlone)
}

// Is reports whether two fixes do the same.
func (f Fix) Is(other Fix) bool {
	if f.Edit == nil || other.Edit == nil {
		return f == other
	}
	return slices.Equal(f.Edit.Args(), other.Edit.Args())
}

// A Blocker is a change that blocks a migration.
type Blocker struct {
	drift.Change
	// Candidates are the fixes to try, the best first.
	Candidates []Fix

	// Fix is the candidate that has passed; nil if none has.
	Fix *Fix
	// Failures says why each candidate before that one has failed. Each continues "the fix".
	Failures []string
}

// A Trial previews a cluster with some fixes, and yields the blocking changes of one preview after the other. An error means that the
// fixes cannot be used.
type Trial func(ctx context.Context, fixes []Fix) iter.Seq2[[]drift.Change, error]

// maxTrials bounds a search. Each trial takes about as long as a preview.
const maxTrials = 24

var errTooMany = errors.New("was not tried, because too many others have failed")

// Find tries the candidates of blockers, and sets their fixes and failures. It fails only if ctx ends.
func Find(ctx context.Context, blockers []*Blocker, trial Trial) error {
	s := search{blockers: blockers, trial: trial}
	for ctx.Err() == nil {
		next := nextFixes(blockers)
		if len(next) == 0 {
			break
		}
		s.add(ctx, next)
	}

	return ctx.Err()
}

// nextFixes returns the candidates that are to be tried together. Edits come before any override, which would hide whether the edit of
// another resource of its type works.
func nextFixes(blockers []*Blocker) []Fix {
	var all, edits []Fix
	for _, b := range blockers {
		fix, ok := b.candidate()
		if !ok || slices.ContainsFunc(all, fix.Is) {
			continue
		}

		all = append(all, fix)
		if fix.Edit != nil {
			edits = append(edits, fix)
		}
	}

	if len(edits) > 0 {
		return edits
	}
	return all
}

// candidate returns the fix that is to be tried next.
func (b *Blocker) candidate() (_ Fix, ok bool) {
	if b.Fix != nil || len(b.Failures) == len(b.Candidates) {
		return Fix{}, false
	}
	return b.Candidates[len(b.Failures)], true
}

type search struct {
	blockers []*Blocker
	trial    Trial
	trials   int
	passed   []Fix
}

// waitingFor returns the blockers whose next candidate is among some fixes.
func (s *search) waitingFor(fixes []Fix) (waiting []*Blocker) {
	for _, b := range s.blockers {
		fix, ok := b.candidate()
		if ok && slices.ContainsFunc(fixes, fix.Is) {
			waiting = append(waiting, b)
		}
	}
	return waiting
}

// isUnfixed reports whether a change is, with the same values, that of a blocker which has no fix yet.
func (s *search) isUnfixed(c drift.Change) bool {
	for _, b := range s.blockers {
		if b.Fix == nil && b.HasSameSubject(c) && slices.Equal(b.Values(), c.Values()) {
			return true
		}
	}
	return false
}

// add tries some fixes beside those that have passed, and gives each of their blockers a fix or a failure.
func (s *search) add(ctx context.Context, fixes []Fix) {
	waiting := s.waitingFor(fixes)
	remaining, err := s.try(ctx, fixes, waiting)
	switch {
	case ctx.Err() != nil:
	case err != nil && len(fixes) > 1 && !errors.Is(err, errTooMany):
		first, second := split(fixes, err)
		s.add(ctx, first)
		s.add(ctx, second)
	case err != nil:
		for _, b := range waiting {
			b.Failures = append(b.Failures, err.Error())
		}
	case len(remaining) > 0: // the others are tried again without these
		for _, b := range remaining {
			b.Failures = append(b.Failures, "would not prevent the change")
		}
	default:
		for _, b := range waiting {
			fix, _ := b.candidate()
			b.Fix = &fix
		}
		s.passed = append(s.passed, fixes...)
	}
}

// A sideEffect is a blocker that some fixes cause.
type sideEffect struct{ drift.Change }

func (e sideEffect) Error() string {
	return "would cause another change, to " + e.Resource.Address() + ": an update would " + e.Text
}

// split divides fixes that have failed together. An edit that has a value of their side effect is its likely cause, so it comes last.
func split(fixes []Fix, failure error) (first, second []Fix) {
	effect, _ := errors.AsType[sideEffect](failure)
	for _, f := range fixes {
		if f.Edit != nil && slices.ContainsFunc(effect.Values(), f.Edit.Sets) {
			second = append(second, f)
		} else {
			first = append(first, f)
		}
	}

	if len(first) == 0 || len(second) == 0 {
		return fixes[:len(fixes)/2], fixes[len(fixes)/2:]
	}
	return first, second
}

// try returns those of the waiting blockers that some fixes do not end. The error is any other harm that they do.
func (s *search) try(ctx context.Context, fixes []Fix, waiting []*Blocker) (remaining []*Blocker, _ error) {
	s.trials++
	if s.trials > maxTrials {
		return nil, errTooMany
	}

	for changes, err := range s.trial(ctx, slices.Concat(s.passed, fixes)) {
		if err != nil {
			return nil, errors.New("fails (" + humanize.Line(err.Error()) + ")")
		}

		for _, c := range changes {
			b, isWaiting := lists.Find(waiting, func(b *Blocker) bool { return b.HasSameSubject(c) })
			if isWaiting {
				remaining = append(remaining, b)
			} else if !s.isUnfixed(c) {
				return nil, sideEffect{c}
			}
		}

		if len(remaining) > 0 {
			break
		}
	}

	return remaining, nil
}
