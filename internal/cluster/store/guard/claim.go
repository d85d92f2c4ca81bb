package guard

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/timing"
)

// A claim locks one object without listing anything, by the first algorithm of Lamport's "A Fast Mutual Exclusion Algorithm". A writer
// signs the object arrival, finds the object owner free, and signs that. If arrival is still its own, no other writer can have got as far.
// Otherwise it waits until all those must have finished, and the last one to have signed owner has the lock.
type claim struct {
	*Store
	arrival, owner string // keys
	// turn bounds an attempt with its write. A claim lasts three turns at most: an attempt, the wait, and the write after that.
	turn time.Duration
	// abandoned is a signature in owner that has outlasted them.
	abandoned string
}

// withClaim runs do with other writers of an object excluded.
func (s *Store) withClaim(ctx context.Context, key string, do func(context.Context) error) error {
	name := clusterOf(key).Muster("writers", fmt.Sprintf("%.16x", sha256.Sum256([]byte(key))))
	c := &claim{Store: s, arrival: name + "/arrival", owner: name + "/owner", turn: s.config.Expiry / 3}
	until, err := c.acquire(ctx)
	if err != nil {
		return fmt.Errorf("wait for other writers of %s: %w", store.Where(s, key), transientIfLate(ctx, err))
	}
	defer c.release(ctx, until)
	turn, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return transientIfLate(ctx, do(turn))
}

// transientIfLate lets a caller that has time left try again after a turn has run out.
func transientIfLate(ctx context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", store.ErrTransient, err)
	}
	return err
}

// acquire returns until when the caller has the lock.
func (c *claim) acquire(ctx context.Context) (until time.Time, _ error) {
	for {
		me, until := rand.Text(), time.Now().Add(c.turn)
		owner, alone, err := c.attempt(ctx, me, until)
		if err != nil || alone {
			return until, err
		}
		wait := 3 * c.turn
		if owner == me {
			wait = c.turn
		}
		switch stays, err := c.ownerStays(ctx, owner, wait); {
		case err != nil:
			return until, err
		case stays && owner == me:
			return until.Add(2 * c.turn), nil
		case stays:
			c.abandoned = owner
		}
	}
}

// attempt returns the signature that it has found or left in owner, and whether that is its own with nobody having arrived since.
func (c *claim) attempt(ctx context.Context, me string, until time.Time) (owner string, alone bool, err error) {
	if ctx.Err() != nil {
		return "", false, ctx.Err()
	}
	// An attempt that is broken off would keep the next writer waiting, which after Ctrl-C is this process.
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), until)
	defer cancel()
	if err := c.sign(ctx, c.arrival, me); err != nil {
		return "", false, err
	}
	if owner, err = c.signature(ctx, c.owner); err != nil || owner != "" && owner != c.abandoned {
		return owner, false, err
	}
	if err := c.sign(ctx, c.owner, me); err != nil {
		return "", false, err
	}
	last, err := c.signature(ctx, c.arrival)
	return me, last == me, err
}

// ownerStays reports whether owner keeps a signature for some time.
func (c *claim) ownerStays(ctx context.Context, signature string, d time.Duration) (bool, error) {
	for end := time.Now().Add(d); ; {
		if timing.Sleep(ctx, c.config.Poll) != nil {
			return false, ctx.Err()
		}
		isOver := time.Now().After(end)
		if now, err := c.signature(ctx, c.owner); err != nil || now != signature || isOver {
			return now == signature, err
		}
	}
}

// release frees the lock, also when the caller's context has ended, but not once it may be another writer's. On failure it expires.
func (c *claim) release(ctx context.Context, until time.Time) {
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), until)
	defer cancel()
	_ = c.Store.Store.Delete(ctx, c.arrival, store.Any)
	_ = c.Store.Store.Delete(ctx, c.owner, store.Any)
}

func (c *claim) sign(ctx context.Context, key, me string) error {
	_, err := c.Store.Store.Put(ctx, key, []byte(me), store.Any)
	return err
}

// signature returns "" for an object that does not exist.
func (c *claim) signature(ctx context.Context, key string) (string, error) {
	o, err := c.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return "", nil
	}
	return string(o.Data), err
}
