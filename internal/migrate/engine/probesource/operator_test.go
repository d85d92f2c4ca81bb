package probesource

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/porttest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const apiName = "api.internal.atlas.k8s.local"

// serveAPI starts a server, and returns its address and what kOps exports for it.
func serveAPI(t *testing.T, h http.HandlerFunc) (netip.AddrPort, *rest.Config) {
	t.Helper()
	ca := testca.New(t)
	s := httptest.NewUnstartedServer(h)
	s.EnableHTTP2 = true
	s.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, apiName)}, NextProtos: []string{"h2", "http/1.1"}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return netip.MustParseAddrPort(s.Listener.Addr().String()), &rest.Config{Host: s.URL, CAData: ca.PEM(), ServerName: apiName}
}

// watchUntil measures until each path has had three successful probes.
func watchUntil(t *testing.T, o Operator, paths ...probe.Path) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	good, complete := map[probe.Path]int{}, 0
	err := o.Watch(ctx, func(p probe.Path, s probe.Sample) {
		mu.Lock()
		defer mu.Unlock()
		if !s.OK() {
			return
		}
		if good[p]++; good[p] == 3 {
			complete++
		}
		if complete == len(paths) {
			cancel()
		}
	})
	for _, p := range paths {
		if err != nil || good[p] < 3 {
			t.Errorf("error %v, successful probes %v; want 3 on %s", err, good, p)
		}
	}
}

func TestTheOperatorMeasuresWhatAnswersAtFirst(t *testing.T) {
	at, config := serveAPI(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	nowhere := porttest.Loopback(t)
	o, missing, err := NewOperator(t.Context(), config, apiName, []probe.Target{{Path: "private", Addr: nowhere}, {Path: probe.LoadBalancer, Addr: at}}, time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	if len(missing) != 1 || missing[0].ProbeSource != "operator, private at "+nowhere.String() || !strings.Contains(missing[0].Why, "refused") {
		t.Errorf("not measured: %+v", missing)
	}
	watchUntil(t, o, Kubeconfig, probe.LoadBalancer)

	config.Host = "https://" + nowhere.String()
	if _, missing, err := NewOperator(t.Context(), config, apiName, nil, DefaultInterval); err == nil || len(missing) != 1 {
		t.Errorf("nothing answers: error %v, not measured %v", err, missing)
	}
}

func TestProbesUseTheProxyAndTheExecPluginOfTheKubeconfig(t *testing.T) {
	var requests, tunnels atomic.Int32
	at, config := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.Header.Get("Authorization") != "Bearer from-plugin" {
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		tunnels.Add(1)
		server, err := net.Dial("tcp", at.String())
		if err != nil {
			return
		}
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			server.Close()
			return
		}
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		var copying sync.WaitGroup
		copying.Go(func() { _, _ = io.Copy(server, client); server.Close() })
		_, _ = io.Copy(client, server)
		client.Close()
		copying.Wait()
	}))
	t.Cleanup(proxy.Close)
	config.Host = "https://" + porttest.Loopback(t).String() // nothing listens there
	config.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()})
	config.ExecProvider = &clientcmdapi.ExecConfig{
		APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.NeverExecInteractiveMode, Command: "echo",
		Args: []string{`{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "from-plugin"}}`},
	}
	o, _, err := NewOperator(t.Context(), config, apiName, nil, time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	watchUntil(t, o, Kubeconfig)
	if sent := requests.Load(); tunnels.Load() < sent {
		t.Errorf("%d probes used %d connections; want one each", sent, tunnels.Load())
	}
}
