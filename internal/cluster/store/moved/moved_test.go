package moved_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/cluster/store/moved"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/storetest"
)

func TestConformance(t *testing.T) {
	storetest.Run(t, storetest.Knobs{}, func(*testing.T) store.Store { return moved.New(&mem.Store{}) })
}

const cluster = store.Paths("atlas.k8s.local")

// earlier is a store with what an earlier muster left.
func earlier(t *testing.T, objects map[string]string) *mem.Store {
	t.Helper()
	st := &mem.Store{}
	for key, text := range objects {
		if _, err := st.Put(t.Context(), string(cluster)+"/muster/"+key, []byte(text), store.Absent); err != nil {
			t.Fatal(err)
		}
	}
	return st
}

func TestWhatWasReadAtTheOldPlaceIsWrittenAtTheNewOne(t *testing.T) {
	st := earlier(t, map[string]string{"lock": `{"token":7,"released":true}`, "runs/a/journal/0000001.json": "one"})
	s := moved.New(st)
	if keys, err := s.List(t.Context(), cluster.Muster("runs")); err != nil || len(keys) != 1 {
		t.Fatalf("listed %v, %v before anything was moved", keys, err)
	}
	before, err := s.Get(t.Context(), cluster.Muster("lock"))
	if err != nil {
		t.Fatal(err)
	}
	if before.Key != cluster.Muster("lock") {
		t.Errorf("the object says that its key is %s", before.Key)
	}
	if _, err := s.Put(t.Context(), cluster.Muster("lock"), []byte("new"), before.Version); err != nil {
		t.Fatalf("write over the version that was read: %v", err)
	}
	keys, err := st.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{cluster.Muster("lock"), cluster.Muster("runs", "a", "journal", "0000001.json")}, keys); diff != "" {
		t.Errorf("objects (-want +got):\n%s", diff)
	}
	if _, err := s.Put(t.Context(), cluster.Muster("lock"), []byte("late"), before.Version); !errors.Is(err, store.ErrConflict) {
		t.Errorf("a second write over the same version: %v; want a conflict", err)
	}
}

func TestAnEarlierMusterAtWorkKeepsItsPlace(t *testing.T) {
	st := earlier(t, map[string]string{"lock": `{"token":7,"expires":"` + time.Now().Add(time.Hour).Format(time.RFC3339) + `"}`})
	s := moved.New(st)
	if _, err := lock.Acquire(t.Context(), s, cluster.Muster("lock"), "me", "a test"); !errors.As(err, new(*lock.HeldError)) {
		t.Errorf("take its lock: %v; want that it is held", err)
	}
	if _, err := s.Put(t.Context(), cluster.Muster("requests"), []byte("pause"), store.Any); err != nil {
		t.Fatal(err)
	}
	if _, err := st.Get(t.Context(), string(cluster)+"/muster/requests"); err != nil {
		t.Errorf("a request does not reach it: %v", err)
	}
}

// What a release stored is read, and moved whole.
func TestTheJournalOfTheFirstReleaseGoesOn(t *testing.T) {
	released := fixture.Path("test/compat/testdata/4a151cb/store")
	st := &mem.Store{}
	err := filepath.WalkDir(released, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasPrefix(d.Name(), ".") {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		key, err := filepath.Rel(released, path)
		if err != nil {
			return err
		}
		_, err = st.Put(t.Context(), filepath.ToSlash(key), data, store.Absent)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	s := moved.New(st)
	runs, err := s.Names(t.Context(), cluster.Muster("runs"))
	if err != nil || len(runs) == 0 {
		t.Fatalf("runs: %v, %v", runs, err)
	}
	for _, run := range runs {
		dir := cluster.Muster("runs", run, "journal")
		j, err := journal.Open(t.Context(), s, dir)
		if err != nil || len(j.Entries()) == 0 {
			t.Fatalf("the journal of run %s has %d entries: %v", run, len(j.Entries()), err)
		}
		entries := j.Entries()
		if _, err := j.Append(t.Context(), journal.Writer{By: "a test", Token: entries[len(entries)-1].Token + 1}, journal.Entry{Kind: journal.Note}); err != nil {
			t.Fatalf("append to the journal of run %s: %v", run, err)
		}
		if j, err = journal.Open(t.Context(), s, dir); err != nil || len(j.Entries()) != len(entries)+1 {
			t.Errorf("the journal of run %s has %d entries after one more than %d: %v", run, len(j.Entries()), len(entries), err)
		}
	}
	if left, err := st.List(t.Context(), string(cluster)+"/muster"); err != nil || len(left) > 0 {
		t.Errorf("at the old place there are still %v, %v", left, err)
	}
}
