//go:build linux

package offline

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/testca"
)

// downloadAddress is the address of [DownloadHosts] in the namespace.
const downloadAddress = "127.0.0.2"

// servedHosts have that address.
var servedHosts = slices.Concat(DownloadHosts, registryHosts)

// ServeDownloads serves what kOps looks up while it renders: a hash for each file, a digest for each image, and the channel in the
// file $KOPS_CHANNEL.
func ServeDownloads(t testing.TB) *Registry {
	t.Helper()
	channel, err := os.ReadFile(os.Getenv("KOPS_CHANNEL"))
	if err != nil {
		t.Fatalf("kOps's stable channel ($KOPS_CHANNEL), which is part of its module: %v", err)
	}
	ca := testca.New(t)
	trusted := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(trusted, ca.PEM(), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", trusted)
	l, err := net.Listen("tcp", downloadAddress+":443")
	if err != nil {
		t.Fatal(err)
	}
	registry, sites := new(Registry), http.NewServeMux()
	sites.Handle("/v2/", registry)
	sites.Handle("/", Downloads(channel))
	server := &http.Server{
		ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: 10 * time.Second,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, servedHosts...)}},
		Handler:   sites,
	}
	go func() { _ = server.ServeTLS(l, "", "") }() // until it is closed
	t.Cleanup(func() { server.Close() })
	return registry
}
