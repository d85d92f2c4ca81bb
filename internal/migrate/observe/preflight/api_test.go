package preflight

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/testing/porttest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// serve starts an API server with one Node, for the token "admin".
func serve(t *testing.T, ca *testca.Authority, node, providerID string) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Authorization") {
		case "Bearer admin":
			fmt.Fprintf(w, `{"items": [{"metadata": {"name": %q}, "spec": {"providerID": %q}}]}`, node, providerID)
		case "Bearer developer":
			w.WriteHeader(http.StatusForbidden)
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, "127.0.0.1", "api.internal.staging.k8s.local")}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

type entry struct {
	server, serverName, token string
	ca                        *testca.Authority
}

// writeKubeconfig writes a file whose current context is "current".
func writeKubeconfig(t *testing.T, contexts map[string]entry) string {
	t.Helper()
	config := clientcmdapi.NewConfig()
	for name, c := range contexts {
		config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
		config.Clusters[name] = &clientcmdapi.Cluster{Server: c.server, TLSServerName: c.serverName, CertificateAuthorityData: c.ca.PEM()}
		config.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: c.token}
		config.CurrentContext = "current"
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, path); err != nil {
		t.Fatal(err)
	}
	return path
}

func export() Export { return Export{Name: atlas, KopsBinary: "kops-1.36"} }

// noDNS fails every request as a resolver without the name does.
type noDNS struct{}

func (noDNS) RoundTrip(r *http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: r.URL.Hostname(), IsNotFound: true}}
}

func TestAServerThatOnlyGossipKnowsIsNamedWithTheLoadBalancer(t *testing.T) {
	ca := testca.New(t)
	classic, network := cloud.LoadBalancer{Class: "classic", DNSName: "clb.test"}, cloud.LoadBalancer{Class: "network", DNSName: "nlb.test"}
	addresses := cloud.LoadBalancer{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("203.0.113.1")}}
	for _, tt := range []struct {
		server    string
		balancers []cloud.LoadBalancer
		want      string
	}{
		{"api." + atlas, []cloud.LoadBalancer{classic}, "is api.atlas.k8s.local, which is not in any DNS zone; change it to the load balancer's address, https://clb.test, or run: kops-1.36 export"},
		{"api.internal." + atlas, []cloud.LoadBalancer{classic, network}, "is api.internal.atlas.k8s.local, which is not in any DNS zone; change it to the load balancer's address, https://nlb.test,"},
		{"api." + atlas, []cloud.LoadBalancer{addresses}, "https://203.0.113.1:443,"},
		{"api." + atlas, nil, "the address of a control-plane node"},
		{"nlb.test", []cloud.LoadBalancer{network}, "check your VPN"},
	} {
		t.Run(tt.server, func(t *testing.T) {
			t.Parallel()
			c := Cluster{Name: atlas, Authorities: []*x509.Certificate{ca.Cert}, Cloud: observation(), Export: export}
			c.Cloud.LoadBalancers = tt.balancers
			file := writeKubeconfig(t, map[string]entry{atlas: {server: "https://" + tt.server, ca: ca, token: "admin"}})
			api, err := c.SelectContext(t.Context(), kube.Config{Kubeconfig: file, Transport: noDNS{}}, "")
			if err != nil || !strings.Contains(fmt.Sprint(api.Err), tt.want) {
				t.Errorf("got %v, %v; want %q", api.Err, err, tt.want)
			}
		})
	}
}

func TestOnlyAContextOfTheNamedClusterIsSelected(t *testing.T) {
	ca, otherCA := testca.New(t), testca.New(t)
	own := entry{server: serve(t, ca, "i-1", "aws:///a/i-1").URL, ca: ca, token: "admin"}
	other := entry{server: serve(t, otherCA, "i-7", "aws:///a/i-7").URL, ca: otherCA, token: "admin"}
	proxied := entry{server: serve(t, otherCA, "ip-10-0-0-1", "aws:///a/i-1").URL, ca: otherCA, token: "admin"}
	namesake := entry{server: serve(t, otherCA, "control-plane-000000", "azure:///staging/virtualMachines/0").URL, ca: otherCA, token: "admin"}
	elsewhere := entry{server: serve(t, ca, "i-7", "aws:///a/i-7").URL, ca: ca, token: "admin"}
	nowhere := "https://" + porttest.Loopback(t).String()
	expired := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp": 86400}`)) + ".x"
	type contexts = map[string]entry
	for _, tt := range []struct {
		name          string
		contexts      contexts
		given, before string
		want          string // the context
		unusable      string // part of API.Err
		down          bool
		mismatch      string
	}{
		{name: "the current one", contexts: contexts{"current": own, atlas: own}, want: "current"},
		{name: "the cluster's name if the current one is another's", contexts: contexts{"current": other, atlas: own}, want: atlas},
		{name: "the cluster's name if there is no current one", contexts: contexts{atlas: own}, want: atlas},
		{name: "the one of before", contexts: contexts{"current": other, "prod": own}, before: "prod", want: "prod"},
		{name: "not the one of before if it has changed", contexts: contexts{"current": own, "prod": other}, before: "prod", want: "current"},
		{name: "an access proxy with its own CA", contexts: contexts{"current": proxied}, want: "current"},
		{name: "one that was exported again", contexts: contexts{"current": {server: own.server, ca: ca, token: expired}, atlas: own}, want: atlas},

		{name: "only another cluster", contexts: contexts{"current": other}, mismatch: `context "current" does not lead to atlas.k8s.local`},
		{name: "a given one is not replaced", contexts: contexts{"current": other, atlas: own}, given: "current", mismatch: "does not lead to"},
		{name: "the right name alone", contexts: contexts{atlas: other}, mismatch: "does not lead to"},
		{name: "the same host names", contexts: contexts{"current": namesake}, mismatch: "does not lead to"},
		{name: "another cloud account", contexts: contexts{"current": elsewhere}, mismatch: "check AWS_PROFILE"},
		{name: "another cluster that is down", contexts: contexts{"current": {server: nowhere, ca: otherCA, token: "admin"}}, mismatch: "does not have the CA"},
		{
			name: "another cluster with the same CA that is down", mismatch: "leads to staging.k8s.local, not to atlas.k8s.local",
			contexts: contexts{"current": {server: nowhere, serverName: "api.internal.staging.k8s.local", ca: ca, token: "admin"}},
		},

		{name: "down", contexts: contexts{"current": other, atlas: {server: nowhere, ca: ca, token: "admin"}}, want: atlas, unusable: "cannot reach", down: true},
		{name: "expired", contexts: contexts{atlas: {server: own.server, ca: ca, token: expired}}, want: atlas, unusable: "expired at 1970-01-02 00:00:00 UTC; run: kops-1.36 export kubeconfig"},
		{name: "rejected", contexts: contexts{atlas: {server: own.server, ca: ca, token: "revoked"}}, want: atlas, unusable: "rejects the credentials"},
		{name: "not allowed", contexts: contexts{atlas: {server: own.server, ca: ca, token: "developer"}}, want: atlas, unusable: "not allowed to list Nodes"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := Cluster{Name: atlas, Authorities: []*x509.Certificate{ca.Cert}, Cloud: observation(), Export: export}
			api, err := c.SelectContext(t.Context(), kube.Config{Kubeconfig: writeKubeconfig(t, tt.contexts), Context: tt.given}, tt.before)
			if wantMismatch(t, err, tt.mismatch); err != nil {
				return
			}
			if api.Config.Context != tt.want || !api.Verified || api.Down != tt.down || (api.Err == nil) != (tt.unusable == "") || !strings.Contains(fmt.Sprint(api.Err), tt.unusable) {
				t.Errorf("selected %+v; want %q, verified, down: %v, unusable: %q", api, tt.want, tt.down, tt.unusable)
			}
		})
	}
}

func TestAnAccessProxyThatWasVerifiedIsRecognizedDuringDowntime(t *testing.T) {
	proxyCA := testca.New(t)
	proxy := serve(t, proxyCA, "i-1", "")
	config := kube.Config{Kubeconfig: writeKubeconfig(t, map[string]entry{"current": {server: proxy.URL, ca: proxyCA, token: "admin"}})}
	c := Cluster{Name: atlas, Authorities: []*x509.Certificate{testca.New(t).Cert}, Cloud: observation(), Export: export}
	api, err := c.SelectContext(t.Context(), config, "")
	wantMismatch(t, err, "")
	c.PreviousIdentity = c.Identity(api)
	proxy.Close()
	if api, err = c.SelectContext(t.Context(), config, ""); err != nil || !api.Verified || !api.Down {
		t.Errorf("selected %+v, %v; want it verified and down", api, err)
	}
}

func TestAMissingKubeconfigIsNoMismatch(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	api, err := Cluster{Name: atlas, Cloud: observation()}.SelectContext(t.Context(), kube.Config{}, "gone")
	if err != nil || api.Verified || !errors.As(api.Err, new(*kube.ConfigError)) {
		t.Errorf("selected %+v, %v; want one that says that there is no kubeconfig", api, err)
	}
}
