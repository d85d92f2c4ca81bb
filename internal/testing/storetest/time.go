package storetest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// Timeouts checks how a driver classifies the errors of its HTTP client: a request's own timeout is transient, the
// caller's deadline is not. fault is the driver's classification.
func Timeouts(t *testing.T, fault func(context.Context, error) error) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer server.Close()
	res, err := (&http.Client{Timeout: time.Millisecond}).Get(server.URL)
	if err == nil {
		res.Body.Close()
		t.Fatal("a request without a response succeeded")
	}
	wantError(t, "a request's timeout", fault(t.Context(), err), store.ErrTransient)
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err = fault(ctx, ctx.Err())
	wantError(t, "the caller's deadline", err, context.DeadlineExceeded)
	if errors.Is(err, store.ErrTransient) {
		t.Errorf("the caller's deadline: %v is transient", err)
	}
}

// dated checks the time by which machines are judged where their cloud hides what they boot with.
func dated(t *testing.T, s store.Store, k Knobs) {
	before := time.Now().Truncate(time.Second) // HTTP has no fractions
	if _, err := s.Put(t.Context(), "a", []byte("text"), store.Absent); err != nil {
		t.Fatal(err)
	}
	o, err := s.Get(t.Context(), "a")
	if err != nil || o.Modified.IsZero() != k.Undated || !k.Undated && (o.Modified.Before(before) || o.Modified.After(time.Now())) {
		t.Errorf("written at %s, and it says %s, %v", before, o.Modified, err)
	}
}
