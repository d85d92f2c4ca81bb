package kube

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

// urlAsError fails each request with its URL.
type urlAsError struct{}

func (urlAsError) RoundTrip(r *http.Request) (*http.Response, error) {
	return nil, errors.New(r.URL.String())
}

func TestARouteMovesOnlyOneHostUntilItIsReset(t *testing.T) {
	var route Route
	want := func(url, sentTo string) {
		t.Helper()
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if _, err := route.wrap(urlAsError{}).RoundTrip(request); err.Error() != sentTo || request.URL.String() != url { //nolint:bodyclose // there is no response
			t.Errorf("%s went to %v and became %s; want %s", url, err, request.URL, sentTo)
		}
	}
	route.Move("old.example.com", "new.example.com")
	want("https://OLD.example.com/api", "https://new.example.com/api")
	want("https://old.example.com:8443/api", "https://new.example.com:8443/api")
	want("https://proxy.example.com/api", "https://proxy.example.com/api")
	route.Reset()
	want("https://old.example.com/api", "https://old.example.com/api")
}
