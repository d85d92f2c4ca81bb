package runner

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
)

func TestARunDoesNotGoOnAfterALoginIfSomebodyElseHasHadTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		ann, _ := w.open("ann", journal.Forward, 0)
		first, _ := ann.Run(t.Context(), ann.Consent(), nil, nil)
		bob, _ := w.open("bob", journal.Forward, 0)
		bob.Run(t.Context(), bob.Consent(), nil, nil)

		ann, _ = w.open("ann", journal.Forward, 0)
		ann.request.Store = w.store
		consent, err := ann.Reopen(t.Context(), ann.Consent(), first.Lock, nil)
		if err != nil {
			t.Fatal(err)
		}

		if _, err := ann.Run(t.Context(), consent, nil, nil); !errors.Is(err, lock.ErrTaken) {
			t.Errorf("got %v, want %v", err, lock.ErrTaken)
		}
	})
}
