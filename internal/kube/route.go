package kube

import (
	"net"
	"net/http"
	"strings"
	"sync/atomic"
)

// A Route lets clients go on while the address in their kubeconfig is taken out of service. The zero value changes nothing. It is safe
// for concurrent use.
type Route struct{ moved atomic.Pointer[move] }

type move struct{ from, to string }

// Move sends the requests for one host name to another from now on, until Reset.
func (r *Route) Move(from, to string) { r.moved.Store(&move{from, to}) }

// Destination returns the host name to which requests were moved; empty if they were not.
func (r *Route) Destination() string {
	if m := r.moved.Load(); m != nil {
		return m.to
	}
	return ""
}

// Reset undoes Move.
func (r *Route) Reset() { r.moved.Store(nil) }

type routeTransport struct {
	*Route
	next http.RoundTripper
}

func (r *Route) wrap(next http.RoundTripper) http.RoundTripper { return routeTransport{r, next} }

func (t routeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if m := t.moved.Load(); m != nil && strings.EqualFold(r.URL.Hostname(), m.from) {
		r = r.Clone(r.Context())
		if port := r.URL.Port(); port != "" {
			r.URL.Host = net.JoinHostPort(m.to, port)
		} else {
			r.URL.Host = m.to
		}
		r.Host = ""
	}
	return t.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go close idle connections.
func (t routeTransport) WrappedRoundTripper() http.RoundTripper { return t.next }
