package discovery

import (
	"io"
	"strings"
	"testing"
)

// endless is an event that never ends.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = ' '
	}
	e.read += len(p)
	return len(p), nil
}

func TestAWatchReadsNoEventWithoutEnd(t *testing.T) {
	r := &SliceReader{}
	body := &endless{}
	err := r.applyWatchEvents(io.MultiReader(strings.NewReader(`{"type": "BOOKMARK"}{`), body), nil)
	if err == nil || body.read > 2*maxSlice {
		t.Errorf("got %v after %d bytes", err, body.read)
	}
}

func TestAnAPIErrorHasTheServersMessage(t *testing.T) {
	for _, tt := range []struct{ name, body, want string }{
		{"a Status", `{"kind":"Status","apiVersion":"v1","message":"endpointslices is forbidden: User \"w1\" cannot list","code":403}`, `endpointslices is forbidden: User "w1" cannot list`},
		{"a text", "Unauthorized\n", "Unauthorized"},
		{"JSON of another kind", `{"error":"no"}`, `{"error":"no"}`},
		{"nothing", "", ""},
		{"a long text", strings.Repeat("x", 400), strings.Repeat("x", 300)},
	} {
		if got := apiErrorMessage([]byte(tt.body)); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
