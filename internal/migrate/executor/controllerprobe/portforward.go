package controllerprobe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
)

// PortForward implements [Prober] with port-forwards through the cluster's API server.
type PortForward struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Via is the kubeconfig. Its certificate authority is kops-controller's, too.
	Via kube.Config
}

var _ Prober = PortForward{}

// probesTimeout bounds one call of [PortForward.Answering].
const probesTimeout = 30 * time.Second

// controllerTimeout bounds what one kops-controller may take to answer.
const controllerTimeout = 10 * time.Second

// Answering returns the nodes whose kops-controller responds to an HTTPS probe through a port forward.
func (f PortForward) Answering(ctx context.Context, nodes []netip.Addr) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()
	api, err := kube.Open(f.Via)
	if err != nil {
		return nil, err
	}
	defer api.Close()
	if err := rest.LoadTLSFiles(api.Rest); err != nil {
		return nil, fmt.Errorf("read the certificate authority of the kubeconfig: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(api.Rest.CAData) {
		return nil, errors.New("the kubeconfig has no certificate authority, which is needed to verify kops-controller's certificate")
	}
	gateway, err := portforward.Open(ctx, f.Via)
	if err != nil {
		return nil, err
	}
	answers := make([]bool, len(nodes))
	var asking sync.WaitGroup
	for n, node := range nodes {
		asking.Go(func() { answers[n] = f.probe(ctx, gateway, node, roots) == nil })
	}
	asking.Wait()
	var all []netip.Addr
	for n, node := range nodes {
		if answers[n] {
			all = append(all, node)
		}
	}
	return all, nil
}

// probe returns an error if a node's kops-controller does not respond. Any HTTP status counts: /healthz returns 200
// from kOps 1.36 on and 404 before.
func (f PortForward) probe(ctx context.Context, gateway *portforward.Gateway, node netip.Addr, roots *x509.CertPool) error {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	name := kops.ControllerPrefix + f.Cluster
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return gateway.Dial(ctx, netip.AddrPortFrom(node, kops.ControllerPort))
		},
		TLSClientConfig:   &tls.Config{RootCAs: roots, ServerName: name, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+name+"/healthz", nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("call kops-controller on %s: %w", node, err)
	}
	return answer.Body.Close()
}
