package draft_test

import (
	"errors"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/draft"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
)

func read(t *testing.T, st store.Store, key string) store.Object {
	t.Helper()
	object, err := st.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return object
}

func write(t *testing.T, st store.Store, key, text string) {
	t.Helper()
	if _, err := st.Put(t.Context(), key, []byte(text), store.Any); err != nil {
		t.Fatal(err)
	}
}

// edited returns a store with the objects a and b, and a draft that has edited a twice and b once.
func edited(t *testing.T) (base, d store.Store) {
	base = new(mem.Store)
	write(t, base, "a", "old")
	write(t, base, "b", "old")
	d = draft.New(base, store.Write{Old: read(t, base, "a"), Data: []byte("first")})
	return base, draft.New(d, store.Write{Old: read(t, d, "a"), Data: []byte("new")}, store.Write{Old: read(t, d, "b"), Data: []byte("new")})
}

func want(t *testing.T, st store.Store, texts string) {
	t.Helper()
	if got := string(read(t, st, "a").Data) + " " + string(read(t, st, "b").Data); got != texts {
		t.Errorf("the objects are %q, want %q", got, texts)
	}
}

func TestEditsAreWrittenOnlyByACommit(t *testing.T) {
	base, d := edited(t)
	if _, err := d.Put(t.Context(), "a", []byte("new"), store.Any); err == nil {
		t.Error("an edit was written before its commit")
	}
	want(t, d, "new new")
	want(t, base, "old old")
	if err := draft.Commit(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	write(t, d, "a", "later")
	want(t, base, "later new")
	want(t, d, "later new")
}

func TestACommitOverwritesNothingThatHasChangedSince(t *testing.T) {
	base, d := edited(t)
	write(t, base, "b", "theirs")
	if err := draft.Commit(t.Context(), d); !errors.Is(err, store.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
	want(t, base, "old theirs")
}
