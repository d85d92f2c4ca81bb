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

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
)

// PortForward implements [Prober] with port-forwards through the cluster's API server.
type PortForward struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// CABundle is the cluster's CA from the state store, as PEM. The kubeconfig may have that of an access proxy instead. Required.
	CABundle []byte
	// Via is the kubeconfig.
	Via kube.Config
}

var _ Prober = PortForward{}

// probesTimeout bounds one call of [PortForward.Probe].
const probesTimeout = 30 * time.Second

// controllerTimeout bounds what one kops-controller may take to answer.
const controllerTimeout = 10 * time.Second

// Probe sends an HTTPS request to the kops-controller of each node, through a port forward.
func (f PortForward) Probe(ctx context.Context, nodes []netip.Addr) (failures map[netip.Addr]error, err error) {
	ctx, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(f.CABundle) {
		return nil, errors.New("no node configuration in the state store has the cluster's CA, which is needed to verify kops-controller's certificate")
	}
	gateway, err := portforward.Open(ctx, f.Via)
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(nodes))
	var asking sync.WaitGroup
	for n, node := range nodes {
		asking.Go(func() { errs[n] = f.probe(ctx, gateway, node, roots) })
	}
	asking.Wait()
	failures = map[netip.Addr]error{}
	for n, err := range errs {
		if err != nil {
			failures[nodes[n]] = err
		}
	}
	return failures, nil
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
