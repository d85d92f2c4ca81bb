package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// failingStore is a state store that fails on demand: fails is called with the
// number of each call.
type failingStore struct {
	store.Store
	calls *atomic.Int64
	fails func(call int64) bool
}

func (w failingStore) err() error {
	if w.fails(w.calls.Add(1)) {
		return fmt.Errorf("SlowDown: please reduce your request rate: %w", store.ErrTransient)
	}
	return nil
}

func (w failingStore) Get(ctx context.Context, key string) (store.Object, error) {
	if err := w.err(); err != nil {
		return store.Object{}, err
	}
	return w.Store.Get(ctx, key)
}

func (w failingStore) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	if err := w.err(); err != nil {
		return "", err
	}
	return w.Store.Put(ctx, key, data, old)
}

// through carries a plan out with a store that may fail, and returns what stopped
// it, in one line; empty if nothing did.
func (s *setup) through(f plan.File, st store.Store) (why string) {
	s.t.Helper()
	progress := &trace{t: s.t}
	result, err := reconcile.Run(s.t.Context(), reconcile.Config{Plan: f, Store: st, Owner: "test", Progress: progress, Executor: s.executor(f, func(c *kopsexec.Config) {
		s.killable(&killtest.Fuse{})(c)
		c.Store = st
	})})
	if err == nil && result.Ended == runstate.EndedDone {
		return ""
	}
	why = result.Why
	if err != nil {
		why = err.Error()
	}
	if strings.Contains(why, "\n") {
		s.t.Errorf("stopped by more than a line: %q", why)
	}
	// Its lock runs out where it could not be given back.
	if _, err := lock.Break(s.t.Context(), s.store, runstate.LockKey(s.name)); err != nil {
		s.t.Fatal(err)
	}
	return why
}

func TestAFailingStoreStopsARunWhichThenResumes(t *testing.T) {
	stopped := 0
	for from, over := int64(20), false; !over; from += 300 {
		synctest.Test(t, func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			f := s.plan(cluster.None)
			s.release(f)
			why := s.through(f, failingStore{s.store, new(atomic.Int64), func(n int64) bool { return n >= from }})
			if over = why == ""; over {
				return
			}
			stopped++
			if !strings.Contains(why, "SlowDown") {
				t.Errorf("after %d calls it was stopped by %q", from, why)
			}
			s.checkEnd(f, s.resume(f))
		})
	}
	if stopped < 2 {
		t.Errorf("stopped %d times", stopped)
	}
	t.Logf("stopped at %d places", stopped)
}

func TestAMigrationSucceedsOnAThrottlingStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		stopped := 0
		for every := int64(97); ; every += 13 {
			why := s.through(f, failingStore{s.store, new(atomic.Int64), func(n int64) bool { return n%every == 0 }})
			if why == "" {
				break
			}
			if stopped++; stopped > 40 {
				t.Fatalf("it never gets there: %s", why)
			}
		}
		s.checkEnd(f, &trace{t: t})
		t.Logf("stopped %d times", stopped)
	})
}

// lockBreaker breaks the lock in the middle of an action.
type lockBreaker struct {
	cloudOperator
	steal func(ctx context.Context)
}

func (h lockBreaker) Detach(ctx context.Context, id string) error {
	h.steal(ctx)
	return h.cloudOperator.Detach(ctx, id)
}

func (h lockBreaker) Deregister(ctx context.Context, id string) error {
	h.steal(ctx)
	return h.cloudOperator.Deregister(ctx, id)
}

func TestARunThatLosesItsLockDuringAnActionDoesNothingMore(t *testing.T) {
	for _, which := range []int{1, 2, 3, 4} { // of the actions that begin with taking a node out of something
		synctest.Test(t, func(t *testing.T) {
			s, p := fakeSetup(t, nil, "")
			f := s.plan(cluster.None)
			s.release(f)
			n := 0
			var others *lock.Lock
			key := runstate.LockKey(s.name)
			steal := func(ctx context.Context) {
				if n++; n != which {
					return
				}
				_, err := lock.Break(ctx, s.store, key)
				if err == nil {
					others, err = lock.Acquire(ctx, s.store, key, "bob", "he wants it")
				}
				if err != nil {
					t.Error(err)
				}
				<-ctx.Done() // as long as the cloud takes to answer
			}
			progress := &trace{t: t}
			_, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Progress: progress, Executor: s.executor(f, func(c *kopsexec.Config) {
				s.killable(&killtest.Fuse{})(c)
				h := lockBreaker{s.operator, steal}
				c.Machines, c.Infrastructure = h, h
			})})
			if !errors.Is(err, lock.ErrLost) || strings.Contains(err.Error(), "\n") {
				t.Fatalf("%d: ended with %v\n%s", which, err, progress)
			}
			before, err := p.Read(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			r, err := runstate.Current(t.Context(), s.store, s.name)
			if err != nil {
				t.Fatal(err)
			}
			if last := r.Entries[len(r.Entries)-1]; last.Kind != "intent" {
				t.Errorf("%d: the journal ends with %s of %s", which, last.Kind, last.Action)
			}
			for _, i := range before.Instances {
				if i.Detached && n == 1 {
					t.Errorf("%s was detached after the lock was lost", i.ID)
				}
			}
			if err := others.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
			s.checkEnd(f, s.resume(f))
		})
	}
}

// An abort removes the temporary IAM policy, wherever the run was.
func TestAbortRemovesTemporaryResources(t *testing.T) {
	for after := 1; after <= 6; after++ {
		synctest.Test(t, func(t *testing.T) {
			s, p := fakeSetup(t, nil, "")
			before := s.remains(p)
			f := s.plan(cluster.None)
			s.release(f)
			if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, after)}, nil); !strings.Contains(r.Why, "the test stops here") {
				t.Fatalf("forward: %+v\n%s", r, progress)
			}
			if after == 6 { // the role has lost its permissions, and old workers need the temporary policy
				_, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Direction: journal.Abort, Executor: s.executor(f, nil)})
				var refused *reconcile.RefusedError
				if !errors.As(err, &refused) || !strings.Contains(refused.Next, "muster rollback") {
					t.Errorf("after step %d: %v", after, err)
				}
				return
			}
			r, output := s.runPass(f, reconcile.Config{Direction: journal.Abort}, nil)
			if r.Ended != runstate.EndedAborted {
				t.Errorf("abort after step %d: %+v\n%s", after, r, output)
			}
			now := s.remains(p)
			if now.Kept || fmt.Sprint(now.Roles) != fmt.Sprint(before.Roles) || now.Launched != before.Launched {
				t.Errorf("abort after step %d left dns-controller kept: %v, roles %v, %d instances born\n%s", after, now.Kept, now.Roles, now.Launched-before.Launched, output)
			}
		})
	}
}

func TestAPlanWithAListOfAddressesIsForAWS(t *testing.T) {
	_, err := kopsexec.New(kopsexec.Config{Problem: plan.Problem{Cluster: "a.k8s.local", Endpoints: plan.Addresses}})
	if err == nil || !strings.Contains(err.Error(), "or with --via terraform") {
		t.Errorf("got %v", err)
	}
}
