package etcdguard

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
)

// PortForward probes the members of etcd clusters with port-forwards through the cluster's API server.
type PortForward struct {
	// Via is the kubeconfig.
	Via kube.Config
}

// probeTimeout bounds one call of [Probe].
const probeTimeout = 15 * time.Second

// Probe begins a TLS handshake with each member.
//
// etcd opens its client port when it starts, so a TCP connection, which is the load balancer's health check, proves little. It
// answers only once it has joined a quorum (etcd v3.6.12:server/embed/serve.go:135). While etcd-manager keeps a member in
// quarantine, the member listens on another port.
func (f PortForward) Probe(ctx context.Context, members []netip.AddrPort) []error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	gateway, err := portforward.Open(ctx, f.Via)
	if err != nil {
		return slices.Repeat([]error{err}, len(members))
	}
	results := make([]error, len(members))
	var probes sync.WaitGroup
	for n, member := range members {
		probes.Go(func() { results[n] = awaitCertificate(ctx, gateway, member) })
	}
	probes.Wait()
	return results
}

// awaitCertificate returns nil once a server has presented a certificate. The handshake cannot go further: etcd has a CA of its
// own, and wants a client certificate, whose key Muster does not read.
func awaitCertificate(ctx context.Context, gateway *portforward.Gateway, server netip.AddrPort) error {
	conn, err := gateway.Dial(ctx, server)
	if err != nil {
		return err
	}
	defer conn.Close()
	// Without a CA to trust, every certificate fails verification.
	err = tls.Client(conn, &tls.Config{RootCAs: x509.NewCertPool(), ServerName: server.Addr().String(), MinVersion: tls.VersionTLS12}).HandshakeContext(ctx)
	if _, presented := errors.AsType[*tls.CertificateVerificationError](err); presented {
		return nil
	}
	return fmt.Errorf("TLS handshake on port %d: %w", server.Port(), err)
}
