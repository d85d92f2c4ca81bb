package lock

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
)

// Timers stand still while a machine is suspended, and only the wall clock shows the time that has passed.
func TestAnOwnerThatWakesLearnsAtOnceThatItsLockHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := acquired(t, &mem.Store{}, "ann")
		var slept atomic.Int64
		l.wallClock = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
		time.AfterFunc(time.Second, func() { slept.Store(int64(time.Hour)) })
		began := time.Now()
		if err := l.KeepAlive(t.Context()); !errors.Is(err, ErrLost) || time.Since(began) > 1500*time.Millisecond {
			t.Errorf("%v after %v; want ErrLost within half a second of waking", err, time.Since(began))
		}
	})
}

// interruptedPut is a store in which an interrupt arrives just after a write has taken effect.
type interruptedPut struct {
	store.Store
	interrupt func()
}

func (s interruptedPut) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	version, err := s.Store.Put(ctx, key, data, old)
	s.interrupt()
	return version, errors.Join(err, ctx.Err())
}

func TestAnInterruptLeavesNoLockThatNobodyOwns(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	if _, err := Acquire(ctx, interruptedPut{&mem.Store{}, interrupt}, key, "ann", "a test"); err != nil {
		t.Errorf("the lock was written, but its owner cannot release it: %v", err)
	}
}
