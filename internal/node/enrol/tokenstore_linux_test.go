package enrol

import (
	"crypto/sha256"
	"errors"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fdtest"
)

func TestTokensThatCouldNotBeReadOnceAreReadAgain(t *testing.T) {
	store := &TokenStore{Path: filepath.Join(t.TempDir(), "tokens.json")}
	token, err := store.Create(time.Hour, "w1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	redeem := func() error { return store.Redeem(token.Text(), "w1", sha256.Sum256(nil), time.Now()) }
	fdtest.Without(t, func() { err = redeem() })
	if !errors.Is(err, syscall.EMFILE) {
		t.Fatalf("without a descriptor: %v", err)
	}
	if err := redeem(); err != nil {
		t.Errorf("with descriptors again: %v", err)
	}
}
