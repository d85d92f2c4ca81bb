//go:build binaries && full

package cluster

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// The other broken clusters are in test/lab. This one needs a server at the address of its load balancer.
func TestBrokenClustersIncludeOneWhoseClockIsAhead(t *testing.T) {
	s := loadSetup(t, "none-1.36")
	ca := testca.New(t)
	ca.Ahead = 3 * time.Hour
	lb, _ := s.observe().Cloud.APIBalancer()
	for _, addr := range lb.Addresses {
		l, err := net.Listen("tcp", netip.AddrPortFrom(addr, kops.ControllerPort).String())
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: l, Config: &http.Server{}, TLS: &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, "kops-controller.internal."+s.name)}}}
		server.StartTLS()
		defer server.Close()
	}
	for verb, code := range map[string]int{"audit": 3, "rehearse": 1} {
		if out := s.do(code, verb, "cluster", s.name, "--state", stateStore, "-o", "json"); !strings.Contains(out, "check the clocks of the control plane") {
			t.Errorf("muster %s does not name the clock", verb)
		}
	}
}
