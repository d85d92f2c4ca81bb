package lock_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
)

func TestCheckFindsOutAtOnceThatTheLockIsLost(t *testing.T) {
	for name, lose := range map[string]func(*testing.T, store.Store) error{
		"broken": func(t *testing.T, s store.Store) error {
			_, err := lock.Break(t.Context(), s, "lock")
			return err
		},
		"not renewed, as on a laptop that slept": func(*testing.T, store.Store) error {
			time.Sleep(lock.LeaseDuration)
			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &mem.Store{Name: "state"}
			held, err := lock.Acquire(t.Context(), s, "lock", "operator", "a test")
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(held.Check(t.Context()), lose(t, s)); err != nil {
				t.Fatal(err)
			}
			if err := held.Check(t.Context()); !errors.Is(err, lock.ErrLost) {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}
