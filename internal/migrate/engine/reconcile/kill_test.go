package reconcile

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// migrate runs a setup's plan in a process that is killed at a point, 0 for never, and returns the number of points.
// The kill is simulated by disconnecting the store and the cluster permanently, so that nothing that the driver does
// afterwards has any effect.
func (s *setup) migrate(t *testing.T, at int) (points int) {
	f := &killtest.Fuse{At: at}
	s.executor.fuse = f
	s.cfg.Store = killtest.Store{Store: s.store, Fuse: f}
	_, err := Run(t.Context(), s.cfg)
	if at > 0 && f.Passed() >= at && !errors.Is(err, killtest.ErrKilled) && f.Dead() == nil {
		t.Fatalf("not killed at point %d: %v", at, err)
	}
	return f.Passed()
}

// resume lets the lock of the dead run out and goes on.
func (s *setup) resume(t *testing.T) Result {
	time.Sleep(lock.LeaseDuration + time.Second)
	s.executor.fuse = &killtest.Fuse{}
	s.cfg.Store = s.store
	return s.run(t)
}

// killAndResume kills a run at each stride-th point. It must end like one that is not killed.
func killAndResume(t *testing.T, stride int) {
	var want *setup
	points := 0
	synctest.Test(t, func(t *testing.T) {
		want = newSetup()
		want.release(t)
		points = want.migrate(t, 0)
	})
	trace := killtest.Trace(want.record(t).Entries)
	for at := 1; at <= points; at += stride {
		synctest.Test(t, func(t *testing.T) {
			s := newSetup()
			s.release(t)
			s.migrate(t, at)
			if r := s.resume(t); r.Ended != runstate.EndedDone && r.Ended != runstate.EndedNothing {
				t.Fatalf("killed at %d: then ended %+v", at, r)
			}
			sameEnd(t, fmt.Sprint("killed at ", at), trace, want, s)
		})
	}
	t.Logf("%d points, before and after every write to the state store and every change of the cluster; killed at each %d", points, stride)
}

// sameEnd compares two clusters and the traces of their journals.
func sameEnd(t testing.TB, what string, trace []string, want, got *setup) {
	t.Helper()
	if diff := cmp.Diff(want.backend.t.state(), got.backend.t.state()); diff != "" {
		t.Errorf("%s: end state (-want +got):\n%s", what, diff)
	}
	if diff := cmp.Diff(want.backend.t.Replaced, got.backend.t.Replaced); diff != "" {
		t.Errorf("%s: replacements (-want +got):\n%s", what, diff)
	}
	if got.backend.t.Lowest < 2 {
		t.Errorf("%s: only %d control-plane nodes were up at once", what, got.backend.t.Lowest)
	}
	if diff := cmp.Diff(trace, killtest.Ended(killtest.Trace(got.record(t).Entries))); diff != "" {
		t.Errorf("%s: the journal (-want +got):\n%s", what, diff)
	}
}

// Whoever is killed again and again, at any points, gets there.
func TestARunThatIsKilledManyTimesEndsLikeOneThatIsNot(t *testing.T) {
	var want *setup
	synctest.Test(t, func(t *testing.T) {
		want = newSetup()
		want.release(t)
		want.migrate(t, 0)
	})
	trace := killtest.Trace(want.record(t).Entries)
	rapid.Check(t, func(rt *rapid.T) {
		deaths := rapid.SliceOfN(rapid.IntRange(1, 120), 1, 8).Draw(rt, "deaths")
		synctest.Test(t, func(t *testing.T) {
			s := newSetup()
			s.release(t)
			for _, at := range deaths {
				s.migrate(t, at)
				time.Sleep(lock.LeaseDuration + time.Second)
			}
			if r := s.resume(t); r.Ended != runstate.EndedDone && r.Ended != runstate.EndedNothing {
				t.Fatalf("killed at %v: then ended %+v", deaths, r)
			}
			sameEnd(t, fmt.Sprint("killed at ", deaths), trace, want, s)
		})
	})
}
