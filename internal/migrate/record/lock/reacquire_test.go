package lock

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
)

func TestALockIsTakenAgainOnlyIfNobodyHasHadItMeanwhile(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(*testing.T, store.Store, *Lock) error
		want      error
	}{
		"it is still held": {func(*testing.T, store.Store, *Lock) error { return nil }, nil},
		"it was released":  {func(t *testing.T, _ store.Store, l *Lock) error { return l.Release(t.Context()) }, nil},
		"it has expired":   {func(*testing.T, store.Store, *Lock) error { time.Sleep(time.Hour); return nil }, nil},
		"another owner has come and gone": {func(t *testing.T, s store.Store, _ *Lock) error {
			time.Sleep(time.Hour)
			return acquired(t, s, "bob").Release(t.Context())
		}, ErrTaken},
		"it was broken":  {func(t *testing.T, s store.Store, _ *Lock) error { _, err := Break(t.Context(), s, key); return err }, ErrTaken},
		"it was deleted": {func(t *testing.T, s store.Store, _ *Lock) error { return s.Delete(t.Context(), key, store.Any) }, ErrTaken},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &mem.Store{}
			first := acquired(t, s, "ann")
			if err := tt.meanwhile(t, s, first); err != nil {
				t.Fatal(err)
			}

			began := time.Now()
			again, err := Reacquire(t.Context(), s, key, first.Acquired(), "the same")
			if !errors.Is(err, tt.want) || time.Since(began) > 0 {
				t.Fatalf("%s: %v after %v; want %v at once", name, err, time.Since(began), tt.want)
			}
			if err == nil && (again.Check(t.Context()) != nil || again.Token() <= first.Token()) {
				t.Errorf("%s: the token is %d after %d, and the check says %v", name, again.Token(), first.Token(), again.Check(t.Context()))
			}
		})
	}
}

type deniedPut struct{ store.Store }

func (deniedPut) Put(context.Context, string, []byte, store.Version) (store.Version, error) {
	return "", &store.Error{Where: "s3://kops-state", What: "no AWS credentials", Next: "log in", Err: store.ErrDenied}
}

func TestALockThatExpiresForLackOfCredentialsSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := acquired(t, &mem.Store{}, "ann")
		l.store = deniedPut{l.store}
		err := l.KeepAlive(t.Context())
		if !errors.Is(err, ErrLost) || !strings.HasSuffix(err.Error(), "no AWS credentials; log in") || strings.Contains(err.Error(), "suspended") {
			t.Error(err)
		}
	})
}
