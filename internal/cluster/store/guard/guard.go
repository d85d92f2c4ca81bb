// Package guard enforces preconditions on servers that may not honour them.
//
// Some S3-compatible servers accept a conditional write and overwrite regardless, or reject conditional requests. [Store]
// finds out with a probe object before its first write. Where preconditions hold it adds nothing. Where they do not,
// Muster's writers exclude each other with a lock made of plain objects, and compare versions under it; kOps does not take
// the lock, so its writes go unnoticed, as they always have.
//
// The lock is Lamport's bakery algorithm: each writer has a ticket, announces that it is choosing, takes a number above
// all that it sees, and waits for smaller ones. It requires of the server only that what was written can be read and
// listed at once. A ticket has an owner and an expiry; one that has not changed for that long, by the waiting writer's own
// clock, belongs to a dead writer and is removed. A write that the server carries out after its writer's ticket expired
// cannot be prevented by such a lock. Where listings lag, a [claim] takes its place, which is slow if writers meet.
package guard

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// Config configures a guarded store.
type Config struct {
	// Notice is called once, with a warning, if preconditions do not hold. Nil discards it.
	Notice func(string)
	// Expiry is how long a ticket is valid without renewal, and so how long a dead writer blocks others. Zero means 30 s.
	Expiry time.Duration
	// Poll is the interval at which a waiting writer checks the queue. Zero means 200 ms.
	Poll time.Duration
	// ListingsLag says that an object may be missing from listings for a while, as in Swift.
	ListingsLag bool
}

// Store guards another store. Make one with [New].
type Store struct {
	store.Store
	config  Config
	owner   string
	writing chan struct{} // semaphore of one: writers of this process queue here first

	probing chan struct{} // semaphore of one: guards the fields below, and is held during the probe
	probed  bool
	trusted bool
}

// New wraps inner so that conditional writes work, by means of a lock, even if its server ignores preconditions.
func New(inner store.Store, c Config) *Store {
	if c.Notice == nil {
		c.Notice = func(string) {}
	}
	c.Expiry = cmp.Or(c.Expiry, 30*time.Second)
	c.Poll = cmp.Or(c.Poll, 200*time.Millisecond)
	host, _ := os.Hostname() // informational
	return &Store{Store: inner, config: c, owner: fmt.Sprintf("%s, process %d", host, os.Getpid()), writing: make(chan struct{}, 1), probing: make(chan struct{}, 1)}
}

// Put writes the object if its version is old. If the server ignores preconditions, it checks that itself under a lock.
func (s *Store) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	if err := store.CheckKey(key); err != nil {
		return "", err
	}
	trusted, err := s.honorsPreconditions(ctx, clusterOf(key))
	if err != nil {
		return "", err
	}
	if trusted || old == store.Any {
		return s.Store.Put(ctx, key, data, old)
	}
	var version store.Version
	err = s.withLock(ctx, key, func(ctx context.Context) error {
		if err := s.checkVersion(ctx, "write", key, old); err != nil {
			return err
		}
		version, err = s.Store.Put(ctx, key, data, store.Any)
		return err
	})
	return version, err
}

// Delete removes the object if its version is old. If the server ignores preconditions, it checks that under a lock.
func (s *Store) Delete(ctx context.Context, key string, old store.Version) error {
	if err := store.CheckKey(key); err != nil {
		return err
	}
	trusted, err := s.honorsPreconditions(ctx, clusterOf(key))
	if err != nil {
		return err
	}
	if trusted || old == store.Any {
		return s.Store.Delete(ctx, key, old)
	}
	return s.withLock(ctx, key, func(ctx context.Context) error {
		if _, err := s.Store.Get(ctx, key); err != nil {
			return err
		}
		if err := s.checkVersion(ctx, "delete", key, old); err != nil {
			return err
		}
		return s.Store.Delete(ctx, key, store.Any)
	})
}

// withLock runs do with other writers of an object excluded.
func (s *Store) withLock(ctx context.Context, key string, do func(context.Context) error) error {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.config.ListingsLag {
		return s.withClaim(ctx, key, do)
	}
	return s.withTicket(ctx, clusterOf(key), do)
}

// checkVersion checks the precondition. The lock is held.
func (s *Store) checkVersion(ctx context.Context, verb, key string, old store.Version) error {
	o, err := s.Store.Get(ctx, key)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if o.Version != old {
		return fmt.Errorf("%s %s: %w", verb, store.Where(s, key), store.ErrConflict)
	}
	return nil
}

// clusterOf returns the paths of the cluster that a key belongs to, or those under "muster" for a key without a
// cluster.
func clusterOf(key string) store.Paths {
	cluster, _, ok := strings.Cut(key, "/")
	if !ok {
		cluster = "muster"
	}
	return store.Paths(cluster)
}

// honorsPreconditions reports whether the server honours preconditions. The first call probes.
func (s *Store) honorsPreconditions(ctx context.Context, cluster store.Paths) (bool, error) {
	select {
	case s.probing <- struct{}{}:
		defer func() { <-s.probing }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if s.probed {
		return s.trusted, nil
	}
	trusted, err := s.probe(ctx, cluster.Muster("probe", rand.Text()))
	if err != nil {
		return false, fmt.Errorf("test whether %s supports conditional writes: %w", s.URL(), err)
	}
	s.probed, s.trusted = true, trusted
	if !trusted {
		s.config.Notice(fmt.Sprintf("%s does not support conditional writes; muster uses a lock under %s instead, which kOps and other tools ignore", s.URL(), cluster.Muster("writers")))
	}
	return trusted, nil
}

// probe tries every precondition on a unique object. An inconclusive result is an error.
func (s *Store) probe(ctx context.Context, key string) (trusted bool, err error) {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.config.Expiry)
		defer cancel()
		if deleteErr := s.Store.Delete(ctx, key, store.Any); deleteErr != nil && !errors.Is(deleteErr, store.ErrNotFound) && err == nil {
			err = deleteErr
		}
	}()
	first, err := s.Store.Put(ctx, key, []byte("1"), store.Absent)
	if err != nil {
		return false, s.errIfInconclusivePut(ctx, key, "1", err)
	}
	if _, err = s.Store.Put(ctx, key, []byte("2"), store.Absent); !errors.Is(err, store.ErrConflict) {
		return false, errIfInconclusive(err)
	}
	second, err := s.Store.Put(ctx, key, []byte("2"), first)
	if err != nil {
		return false, s.errIfInconclusivePut(ctx, key, "2", err)
	}
	if _, err = s.Store.Put(ctx, key, []byte("3"), first); !errors.Is(err, store.ErrConflict) {
		return false, errIfInconclusive(err)
	}
	if err = s.Store.Delete(ctx, key, first); !errors.Is(err, store.ErrConflict) {
		return false, errIfInconclusive(err)
	}
	err = s.Store.Delete(ctx, key, second)
	if errors.Is(err, store.ErrNotFound) {
		err = nil // the answer to an earlier attempt was lost
	}
	return err == nil, errIfInconclusive(err)
}

// errIfInconclusivePut returns nil if err, from a test write that no other writer can conflict with, is nil or shows
// that preconditions do not work. If the object has the content wrote, the driver retried a write whose response was
// lost, and a server that honors preconditions reports exactly that conflict, so it returns an error. Treating the
// server as one that does not would let this writer overwrite others, which do not wait for the lock.
func (s *Store) errIfInconclusivePut(ctx context.Context, key, wrote string, err error) error {
	if !errors.Is(err, store.ErrConflict) {
		return errIfInconclusive(err)
	}
	o, readErr := s.Store.Get(ctx, key)
	switch {
	case readErr == nil && string(o.Data) == wrote:
		return fmt.Errorf("the response to a write was lost: %w", store.ErrTransient)
	case readErr != nil && !errors.Is(readErr, store.ErrNotFound):
		return readErr
	}
	return nil
}

// errIfInconclusive returns err unless it shows that preconditions do not work: a conflict where there can be none, or
// a rejection of conditional requests.
func errIfInconclusive(err error) error {
	if errors.Is(err, store.ErrUnsupported) || errors.Is(err, store.ErrConflict) {
		return nil
	}
	return err
}
