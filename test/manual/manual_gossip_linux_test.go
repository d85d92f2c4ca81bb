//go:build binaries && full

package manual_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/gossip/kopsmemberlist"
	"github.com/muster-dev/muster/internal/gossip/weave"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/portforwardtest"
	"github.com/muster-dev/muster/internal/testing/testca"
	"github.com/muster-dev/muster/test/manual"
)

const (
	apiName      = "api.internal." + clusterName
	controlPlane = "172.20.0.4,172.20.0.5,172.20.0.6"
)

// peer is a member of either gossip mesh.
type peer interface {
	Run(context.Context) error
	Addr(context.Context) (netip.AddrPort, error)
}

// startGossip runs both meshes at protokube's ports of an address, with the API's record.
func startGossip(t *testing.T, sh *manual.Shell, addr string) {
	t.Helper()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	start := func(p peer, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		running.Go(func() { p.Run(t.Context()) })
		if _, err := p.Addr(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	start(weave.New(weave.Config{NodeName: addr, Listen: netip.MustParseAddrPort(addr + ":3999")}))
	start(kopsmemberlist.New(kopsmemberlist.Config{Listen: netip.MustParseAddrPort(addr + ":4000")}))
	// A peer would defend a record of its own against the manual's write.
	publish := []string{"gossip", "publish", "--at", addr, "-f", "cluster.yaml", "--no-check", "a test", "--yes", apiName}
	sh.MustMuster(append(publish, strings.Split(controlPlane, ",")...)...)
}

// serveAPI responds to every request as a healthy API server does.
func serveAPI(t *testing.T, l net.Listener, ca *testca.Authority, name string) {
	t.Helper()
	server := &httptest.Server{
		Listener: l, TLS: &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, name)}},
		Config: &http.Server{
			Handler:  http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok") }),
			ErrorLog: log.New(io.Discard, "", 0), // probes hang up after the handshake
		},
	}
	server.StartTLS()
	t.Cleanup(server.Close)
}

func listen(t *testing.T, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestManualReadsAndWritesGossipRecords(t *testing.T) {
	sh := newShell(t)
	sh.Write("cluster.yaml", fixture.Sample(t, "gossip-1.35").Manifest())
	startGossip(t, sh, "172.20.0.4")
	startGossip(t, sh, "172.20.0.5")
	serveAPI(t, listen(t, "172.20.9.9:443"), testca.New(t), apiName)
	inspect := func() string {
		return sh.Run(0, "muster gossip inspect 172.20.0.4 172.20.0.5 --cluster atlas.k8s.local --network 172.20.0.0/16")
	}

	watch := sh.Start("muster gossip watch 172.20.0.4 172.20.0.5 -f cluster.yaml")
	watch.Await("the record is printed", func() bool { return strings.Contains(watch.Stdout(), controlPlane) })
	watch.Interrupt()

	sh.Run(0, "muster gossip publish api.internal.atlas.k8s.local 172.20.9.9 --at 172.20.0.4,172.20.0.5 -f cluster.yaml")
	sh.Want(inspect(), controlPlane)
	sh.Run(0, "muster gossip publish api.internal.atlas.k8s.local 172.20.9.9 --at 172.20.0.4,172.20.0.5 -f cluster.yaml --yes")
	sh.Want(inspect(), "172.20.9.9")
}

func TestManualReadsGossipThroughTheAPIServer(t *testing.T) {
	sh := newShell(t)
	sh.Write("cluster.yaml", fixture.Sample(t, "gossip-1.35").Manifest())
	startGossip(t, sh, "127.0.0.1")
	api := portforwardtest.Start()
	defer api.Close()
	api.Ports = map[string]string{"3999": "3999", "4000": "4000"}
	sh.Write("kubeconfig", string(api.Kubeconfig()))
	t.Setenv("KUBECONFIG", filepath.Join(sh.Dir, "kubeconfig"))
	sh.Want(sh.Run(0, "muster gossip inspect --via kubernetes -f cluster.yaml"), controlPlane)
}

func TestManualProbesTheAPI(t *testing.T) {
	sh, ca := newShell(t), testca.New(t)
	sh.Write("ca.crt", string(ca.PEM()))
	serveAPI(t, listen(t, "172.20.0.250:443"), ca, apiName)
	p := sh.Start("muster probe --server-name api.internal.atlas.k8s.local --ca ca.crt --target load-balancer=172.20.0.250:443")
	p.Await("a sample is printed", func() bool { return strings.Contains(p.Stdout(), "\n") })
	p.Interrupt()
	first, _, _ := strings.Cut(p.Stdout(), "\n")
	var sample probe.Sample
	if err := json.Unmarshal([]byte(first), &sample); err != nil || !sample.OK() || sample.Path != "load-balancer" {
		t.Errorf("the first sample is %s, %v; want a success through the load balancer", first, err)
	}
}
