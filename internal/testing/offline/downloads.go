//go:build linux

package offline

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/testca"
)

// These are the addresses of [DownloadHosts] and of [OldHosts] in the namespace.
const (
	downloadAddress    = "127.0.0.2"
	oldDownloadAddress = "127.0.0.3"
)

// servedHosts have the first address.
var servedHosts = slices.Concat(DownloadHosts, registryHosts)

// ServeDownloads serves what kOps looks up while it renders: a hash for each file, a digest for each image, and the channel in the
// file $KOPS_CHANNEL.
func ServeDownloads(t testing.TB) *Registry {
	t.Helper()
	channel, err := os.ReadFile(os.Getenv("KOPS_CHANNEL"))
	if err != nil {
		t.Fatalf("kOps's stable channel ($KOPS_CHANNEL), which is part of its module: %v", err)
	}

	registry, sites := new(Registry), http.NewServeMux()
	sites.Handle("/v2/", registry)
	sites.Handle("/", Downloads(channel))
	serveTLS(t, downloadAddress, servedHosts, sites, nil)

	return registry
}

// ServeOldDownloads adds to [ServeDownloads] what releases of kOps from before 1.30 need. It passes their requests for AWS to the emulator
// at a URL.
func ServeOldDownloads(t testing.TB, emulator string) {
	t.Helper()
	target, err := url.Parse(emulator)
	if err != nil {
		t.Fatal(err)
	}
	trusted, err := os.ReadFile(os.Getenv("SSL_CERT_FILE"))
	if err != nil {
		t.Fatal(err)
	}

	Resolve(t, oldDownloadAddress, OldHosts...)
	serveTLS(t, oldDownloadAddress, OldHosts, OrAWS(target, Downloads(nil)), trusted)
	t.Setenv("AWS_CA_BUNDLE", os.Getenv("SSL_CERT_FILE"))
}

// serveTLS serves some hosts until the test ends. Programs that the test starts trust their certificate, and those in alsoTrusted.
func serveTLS(t testing.TB, address string, hosts []string, handler http.Handler, alsoTrusted []byte) {
	t.Helper()
	ca := testca.New(t)
	trusted := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(trusted, append(ca.PEM(), alsoTrusted...), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", trusted)

	l, err := net.Listen("tcp", address+":443")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{
		ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: 10 * time.Second,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, hosts...)}},
		Handler:   handler,
	}
	go func() { _ = server.ServeTLS(l, "", "") }() // until it is closed
	t.Cleanup(func() { server.Close() })
}
