package guard_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/guard"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
)

// lagging is one process's connection to a server without preconditions, whose listings never catch up. Its requests take a random
// time, and after some the process is dead.
type lagging struct {
	store.Store
	random *rand.Rand
	left   int // requests; negative for no limit
}

func (l *lagging) send(ctx context.Context, old store.Version) error {
	if old != store.Any {
		return store.ErrUnsupported
	}
	if l.left == 0 {
		return store.ErrTransient
	}
	l.left--
	time.Sleep(time.Duration(l.random.Int64N(int64(time.Second) >> l.random.IntN(10))))
	return ctx.Err()
}

func (l *lagging) Get(ctx context.Context, key string) (store.Object, error) {
	if err := l.send(ctx, store.Any); err != nil {
		return store.Object{}, err
	}
	return l.Store.Get(ctx, key)
}

func (l *lagging) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	if err := l.send(ctx, old); err != nil {
		return "", err
	}
	return l.Store.Put(ctx, key, data, old)
}

func (l *lagging) Delete(ctx context.Context, key string, old store.Version) error {
	if err := l.send(ctx, old); err != nil {
		return err
	}
	return l.Store.Delete(ctx, key, old)
}

func (*lagging) List(context.Context, string) ([]string, error) { return nil, nil }

// appendByte returns once its write has succeeded, or the process is dead.
func appendByte(ctx context.Context, s store.Store, key string) error {
	for {
		o, err := s.Get(ctx, key)
		if err == nil || errors.Is(err, store.ErrNotFound) {
			_, err = s.Put(ctx, key, append(o.Data, 'x'), o.Version)
		}
		if !errors.Is(err, store.ErrConflict) {
			return err
		}
	}
}

func TestWithoutListingsNoWriteIsLostAndNoDeadWriterBlocks(t *testing.T) {
	const key, survivors, dying, writes = "atlas/config", 3, 2, 4
	for seed := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			server := &mem.Store{}
			var written atomic.Int64
			var processes sync.WaitGroup
			for n := range uint64(survivors + dying) {
				connection := &lagging{Store: server, random: rand.New(rand.NewPCG(seed, n)), left: -1}
				if n < dying {
					connection.left = connection.random.IntN(20)
				}
				s := guard.New(connection, guard.Config{ListingsLag: true})
				processes.Go(func() {
					for range writes {
						if err := appendByte(t.Context(), s, key); err == nil {
							written.Add(1)
						} else if n >= dying {
							t.Errorf("seed %d: %v", seed, err)
						}
					}
				})
			}
			processes.Wait()
			if o, _ := server.Get(t.Context(), key); int64(len(o.Data)) != written.Load() {
				t.Fatalf("seed %d: the object has %d of %d writes", seed, len(o.Data), written.Load())
			}
		})
	}
}

func TestWithoutListingsAWriteLeavesOnlyItsObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &mem.Store{}
		err := appendByte(t.Context(), guard.New(&lagging{server, rand.New(rand.NewPCG(1, 1)), -1}, guard.Config{ListingsLag: true}), "atlas/config")
		if keys, _ := server.List(t.Context(), ""); err != nil || !slices.Equal(keys, []string{"atlas/config"}) {
			t.Errorf("got %q, %v", keys, err)
		}
	})
}
