package file_test

import (
	"errors"
	"os"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
)

func TestAStoreWhoseDirectoryIsGoneIsNotEmpty(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}

	_, getErr := s.Get(t.Context(), "atlas/config")
	_, listErr := s.List(t.Context(), "atlas")
	_, namesErr := s.Names(t.Context(), "")
	for _, err := range []error{getErr, listErr, namesErr} {
		if !errors.Is(err, store.ErrNoStore) || errors.Is(err, store.ErrNotFound) {
			t.Errorf("got %v, want that there is no such store", err)
		}
	}
}
