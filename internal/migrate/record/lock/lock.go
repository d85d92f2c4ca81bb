// Package lock is a cluster's lock: an object in its state store that says who is changing the cluster, why, and until
// when, with a fencing token that only ever grows.
//
// kOps's state store has no lock of its own. This one keeps two of Muster's
// migrations apart; it cannot keep kOps away, which is why a migration also
// compares what it sees with what it planned.
//
// A lock that its owner does not renew expires. The token makes that safe: the next owner gets a greater one, and
// everything written under the lock carries it (see package journal), so that a suspended owner cannot go on. The object
// stays when the lock is released, because the token must not start over. Clocks need not agree: a lock that looks expired
// is taken only once nobody has renewed it for a while.
package lock

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/timing"
)

// LeaseDuration is how long a lock lasts without renewal; it is renewed three times in that period. A longer lease
// keeps others waiting after a crash; a shorter one loses the lock while the state store is slow.
const LeaseDuration = 2 * time.Minute

// maxObjectSize bounds what is parsed, in bytes: a lock has a few hundred.
const maxObjectSize = 64 << 10

// State is the content of the object.
type State struct {
	Owner    string    `json:"owner"`  // user, host and process
	Reason   string    `json:"reason"` // for what
	Since    time.Time `json:"since"`
	Expires  time.Time `json:"expires"`
	Token    uint64    `json:"token"`
	Released bool      `json:"released,omitempty"`
	PIDSpace string    `json:"pidSpace,omitempty"` // the boot and PID namespace in which the owner's PID is valid
}

// Held reports whether the lock is held at the given time.
func (s State) Held(now time.Time) bool { return !s.Released && now.Before(s.Expires) }

// String describes the holder.
func (s State) String() string {
	return fmt.Sprintf("%s since %s (%s), until %s unless renewed",
		s.Owner, s.Since.Format(time.RFC3339), s.Reason, s.Expires.Format(time.RFC3339))
}

// HeldError says that another owner holds the lock.
type HeldError struct {
	State State
	// Skewed: by this machine's clock the lock had expired, and yet it is renewed.
	Skewed bool
}

func (e *HeldError) Error() string {
	if e.Skewed {
		return "locked by " + e.State.String() + "; the lock has expired by this machine's clock, but its owner still renews it: check the clocks of both machines"
	}
	return "locked by " + e.State.String()
}

// ErrLost says that the lock expired or was broken while it was held.
var ErrLost = errors.New("the lock was lost")

// Lock is an acquired lock. Its methods are safe for concurrent use, except that KeepAlive and Release must not
// overlap.
type Lock struct {
	store   store.Store
	key     string
	holder  State // as it was acquired; it never changes
	state   State
	version store.Version
	// expires is when the last successful renewal runs out. wallClock is [time.Now], except in a test.
	expires   atomic.Pointer[time.Time]
	wallClock func() time.Time
	// failure is the error of the last renewal; nil if that has succeeded.
	failure atomic.Pointer[error]
}

// WatchTime is how long a lock that has expired without being released is watched before it is taken. Clocks differ, and
// a holder that lives renews it within that time.
const WatchTime = LeaseDuration/3 + 10*time.Second

// watchInterval is how often a lock that is watched is read, and how soon a failed renewal is repeated.
const watchInterval = 5 * time.Second

// Abandoned reports whether the lock has expired without being released, by the given time: [Acquire] watches it first.
func (s State) Abandoned(now time.Time) bool { return s.Token > 0 && !s.Released && !s.Held(now) }

// Acquire takes the lock at key, or returns a [*HeldError]. It waits only if the lock has expired without being
// released, and then for [WatchTime].
func Acquire(ctx context.Context, s store.Store, key, owner, reason string) (*Lock, error) {
	state, version, err := readLockState(ctx, s, key)
	if err != nil {
		return nil, err
	}
	now := time.Now().UTC()
	if state.Held(now) {
		return nil, &HeldError{State: state}
	}
	if state.Abandoned(now) {
		if state, version, err = confirmAbandoned(ctx, s, key, state, version); err != nil {
			return nil, err
		}
	}
	return take(ctx, s, key, state, version, owner, reason)
}

// ErrTaken says that another process has taken or removed a lock since its owner last had it.
var ErrTaken = errors.New("another process has taken or removed the lock meanwhile")

// Reacquire takes a lock again that this process has released, or could neither renew nor release. It does not wait. Success proves that
// nobody has had the lock in between, since each new owner and each [Break] raises the token. Otherwise the error is [ErrTaken].
func Reacquire(ctx context.Context, s store.Store, key string, was State, reason string) (*Lock, error) {
	state, version, err := readLockState(ctx, s, key)
	if err != nil {
		return nil, err
	}
	if !was.sameAcquisition(state) {
		return nil, ErrTaken
	}
	return take(ctx, s, key, state, version, was.Owner, reason)
}

// take replaces a version of a lock's state by that of a new acquisition.
func take(ctx context.Context, s store.Store, key string, state State, version store.Version, owner, reason string) (*Lock, error) {
	now := time.Now().UTC()
	l := &Lock{store: s, key: key, version: version, state: State{
		Owner: owner, Reason: reason, Since: now, Expires: now.Add(LeaseDuration), Token: state.Token + 1, PIDSpace: pidSpace(),
	}}
	l.holder, l.wallClock = l.state, time.Now
	l.expires.Store(new(l.state.Expires))
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// An interrupted write may still take effect, and would leave a lock that nobody releases.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), LeaseDuration/3)
	defer cancel()
	if err := l.write(ctx); err != nil {
		if errors.Is(err, store.ErrConflict) {
			// Another owner was faster; name it.
			if state, _, readErr := readLockState(ctx, s, key); readErr == nil && state.Held(now) {
				return nil, &HeldError{State: state}
			}
		}
		return nil, fmt.Errorf("take the lock: %w", err)
	}
	return l, nil
}

// confirmAbandoned polls a lock that has expired by this machine's clock. It returns the lock's state once the lock has
// gone unrenewed for WatchTime, or has been released.
func confirmAbandoned(ctx context.Context, s store.Store, key string, was State, at store.Version) (State, store.Version, error) {
	for began := time.Now(); time.Since(began) < WatchTime; {
		if timing.Sleep(ctx, watchInterval) != nil {
			return was, at, ctx.Err()
		}
		is, version, err := readLockState(ctx, s, key)
		switch {
		case err != nil:
			return was, at, err
		case is.Released:
			return is, version, nil
		case !is.Expires.Equal(was.Expires) || is.Token != was.Token:
			return is, version, &HeldError{State: is, Skewed: !is.Held(time.Now())}
		}
	}
	return was, at, nil
}

// Inspect returns the state of the lock at key; the zero State if there is none.
func Inspect(ctx context.Context, s store.Store, key string) (State, error) {
	state, _, err := readLockState(ctx, s, key)
	return state, err
}

// Break releases the lock at key whoever holds it, and returns its previous state. The previous holder finds out at its
// next [Lock.Check] or renewal.
func Break(ctx context.Context, s store.Store, key string) (State, error) {
	now := time.Now()
	return forceReleaseIf(ctx, s, key, func(state State) bool { return state.Held(now) || state.Abandoned(now) })
}

func forceReleaseIf(ctx context.Context, s store.Store, key string, should func(State) bool) (State, error) {
	state, version, err := readLockState(ctx, s, key)
	if err != nil || !should(state) {
		return state, err
	}
	previous := state
	state.Released = true
	// The next owner's token must exceed that of a write that the previous one may have in flight.
	state.Token++
	l := &Lock{store: s, key: key, version: version, state: state}
	if err := l.write(ctx); err != nil {
		return previous, fmt.Errorf("break the lock: %w", err)
	}
	return previous, nil
}

func readLockState(ctx context.Context, s store.Store, key string) (State, store.Version, error) {
	object, err := s.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return State{}, store.Absent, nil
	}
	if err != nil {
		return State{}, "", fmt.Errorf("read the lock: %w", err)
	}
	var state State
	if len(object.Data) > maxObjectSize {
		return State{}, "", fmt.Errorf("read lock %s: the object has %d bytes, too many for a lock; if no migration is running, delete it", key, len(object.Data))
	}
	if err := json.Unmarshal(object.Data, &state); err != nil {
		return State{}, "", fmt.Errorf("read lock %s: %w; if no migration is running, delete that object", key, err)
	}
	return state, object.Version, nil
}

// Token returns the fencing token that everything written under the lock carries.
func (l *Lock) Token() uint64 { return l.state.Token }

// Acquired returns the state in which the lock was acquired, for [Reacquire].
func (l *Lock) Acquired() State { return l.holder }

// Owner returns the owner that was given to Acquire.
func (l *Lock) Owner() string { return l.state.Owner }

// Check reads the lock, and returns [ErrLost] if it was broken, was taken, or has expired. Expiry is judged by the wall
// clock, which also runs while the machine is suspended.
func (l *Lock) Check(ctx context.Context) error {
	switch state, _, err := readLockState(ctx, l.store, l.key); {
	case err != nil:
		return err
	case !l.holder.sameHolder(state):
		return fmt.Errorf("check lock %s: %w: it was unlocked, or another process took it", l.key, ErrLost)
	case !state.Held(time.Now()):
		return fmt.Errorf("check lock %s: %w: it expired at %s", l.key, ErrLost, state.Expires.Format(time.RFC3339))
	}
	return nil
}

// KeepAlive renews the lock until ctx ends, and then returns nil with the lock still held. It returns [ErrLost] as soon as
// another owner has the lock or it could not be renewed before it expired: nothing more may then be done under it.
func (l *Lock) KeepAlive(ctx context.Context) error {
	renewing, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	var expired error
	watcher.Go(func() {
		expired = l.awaitExpiry(renewing)
		stop()
	})
	err := l.keepRenewing(renewing)
	stop()
	watcher.Wait()
	return cmp.Or(err, expired)
}

// expiryInterval is how often the wall clock is compared with the lock's expiry. A timer cannot wait for that moment, since timers
// stand still while the machine is suspended.
const expiryInterval = 250 * time.Millisecond

// awaitExpiry returns [ErrLost] once the lock has expired by the wall clock, and nil when ctx ends.
func (l *Lock) awaitExpiry(ctx context.Context) error {
	for range timing.Ticks(ctx, expiryInterval) {
		if l.wallClock().After(*l.expires.Load()) {
			return l.errExpired()
		}
	}

	return nil
}

// errExpired says why the lock was not renewed in time.
func (l *Lock) errExpired() error {
	why := errors.New("this machine was suspended or the state store did not respond")
	switch failure := l.failure.Load(); {
	case failure == nil:
	case errors.Is(*failure, store.ErrDenied):
		why = fmt.Errorf("it could not be renewed: %w", *failure)
	default:
		why = fmt.Errorf("%w: %w", why, *failure)
	}
	return fmt.Errorf("renew lock %s: %w: it expired at %s, because %w", l.key, ErrLost, l.expires.Load().Format(time.RFC3339), why)
}

func (l *Lock) keepRenewing(ctx context.Context) error {
	tick := time.NewTimer(LeaseDuration / 3)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		err := l.renew(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			tick.Reset(time.Until(l.state.Expires) - 2*LeaseDuration/3)
		case errors.Is(err, store.ErrConflict):
			return fmt.Errorf("renew lock %s: %w: %w", l.key, ErrLost, err)
		case !time.Now().Before(l.state.Expires):
			return l.errExpired()
		default: // at the usual interval, two short losses of the network would cost the lock
			tick.Reset(watchInterval)
		}
	}
}

func (l *Lock) renew(ctx context.Context) error {
	ctx, cancel := context.WithDeadline(ctx, l.state.Expires)
	defer cancel()
	previous := l.state.Expires
	l.state.Expires = time.Now().UTC().Add(LeaseDuration)
	err := l.write(ctx)
	if err != nil {
		l.state.Expires = previous
	}
	l.expires.Store(new(l.state.Expires))

	if err == nil {
		l.failure.Store(nil)
	} else if ctx.Err() == nil { // a deadline says less than the failure before it
		l.failure.Store(&err)
	}
	return err
}

// Release releases the lock. That it was lost already is not an error.
func (l *Lock) Release(ctx context.Context) error {
	l.state.Released = true
	if err := l.write(ctx); err != nil && !errors.Is(err, store.ErrConflict) {
		return fmt.Errorf("release the lock: %w; it expires at %s", err, l.state.Expires.Format(time.RFC3339))
	}
	return nil
}

// write stores the state on the condition that the object is as this lock last saw it.
//
// A write whose response was lost, this one or an earlier renewal, appears as a conflict with ourselves. Tokens are
// unique to one acquisition, so an object with ours tells that case apart: it is overwritten once more.
func (l *Lock) write(ctx context.Context) error {
	data, err := json.Marshal(l.state)
	if err != nil {
		return err
	}
	data = append(data, '\n')
	version, err := l.store.Put(ctx, l.key, data, l.version)
	if errors.Is(err, store.ErrConflict) {
		current, currentVersion, readErr := readLockState(ctx, l.store, l.key)
		switch {
		case errors.Is(readErr, store.ErrTransient), errors.Is(readErr, store.ErrDenied):
			return readErr // whose the lock is remains unknown
		case readErr != nil || !l.state.sameHolder(current):
			return err
		}
		version, err = l.store.Put(ctx, l.key, data, currentVersion)
	}
	if err != nil {
		return err
	}
	l.version = version
	return nil
}

// sameHolder reports whether o is a state of the same acquisition that was not released.
func (s State) sameHolder(o State) bool { return s.sameAcquisition(o) && !o.Released }

func (s State) sameAcquisition(o State) bool {
	return s.Token == o.Token && s.Owner == o.Owner && s.Since.Equal(o.Since)
}
