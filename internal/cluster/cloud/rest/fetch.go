package rest

import (
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net/http"
)

// noProxyTransport returns a transport that uses no proxy, for addresses of this machine's own cloud.
func noProxyTransport() http.RoundTripper {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = nil
	return t
}

// Unverified returns a transport that accepts any certificate, for an operator who has asked for that.
func Unverified() http.RoundTripper {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // asked for
	return t
}

// fetch reads a small document, such as of a metadata service.
func (t *Transport) fetch(ctx context.Context, url string, header http.Header) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	resp, err := t.Client().Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body) // the transport has bounded it
}
