//go:build kops && full

package cluster

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/testing/testca"
)

var (
	hostOfAWS    = regexp.MustCompile(`\.(amazonaws\.com|api\.aws)(:443)?$`)
	hostOfBucket = regexp.MustCompile(`^(.+)\.s3\.`)
)

// startHTTPSProxy returns the URL of a proxy, as companies have one, at which a handler answers for all host names of AWS. Its certificate
// authority is added to $SSL_CERT_FILE. Other connections are passed on, and stay within the test's network namespace.
func startHTTPSProxy(t *testing.T, aws http.Handler) string {
	t.Helper()
	ca, trusted := testca.New(t), os.Getenv("SSL_CERT_FILE")
	others, err := os.ReadFile(trusted)
	if err != nil {
		t.Fatal(err)
	}
	write(t, trusted, string(others)+string(ca.PEM()))

	front := httptest.NewUnstartedServer(aws)
	front.Config.ErrorLog = log.New(io.Discard, "", 0) // of clients that have ended
	front.TLS = &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return new(ca.Issue(t, hello.ServerName)), nil
	}}
	front.StartTLS()
	t.Cleanup(front.Close)

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hostOfAWS.MatchString(r.Host) {
			tunnel(w, front.Listener.Addr().String())
		} else {
			tunnel(w, r.Host)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// tunnel answers a CONNECT, and copies in both directions until one side closes.
func tunnel(w http.ResponseWriter, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer server.Close()

	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")

	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(client, server)
		client.Close()
	})
	_, _ = io.Copy(server, client)
	server.Close()
	copying.Wait()
}

// withBucketInPath moves the bucket of a request to S3 from its host name into its path, where the emulator looks for it.
func withBucketInPath(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if bucket := hostOfBucket.FindStringSubmatch(r.Host); bucket != nil {
			r.URL.Path, r.URL.RawPath = strings.TrimSuffix("/"+bucket[1]+r.URL.Path, "/"), ""
		}
		next.ServeHTTP(w, r)
	})
}

// emulatorHandler passes requests to the emulated AWS.
func (s *setup) emulatorHandler() http.Handler {
	to, err := url.Parse(s.aws)
	if err != nil {
		s.Fatal(err)
	}
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }, ErrorLog: log.New(io.Discard, "", 0)}
}
