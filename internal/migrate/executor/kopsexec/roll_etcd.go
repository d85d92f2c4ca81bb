package kopsexec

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

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
)

// EtcdProber probes the members of etcd clusters.
type EtcdProber interface {
	// Probe returns, in the order of the addresses, why each member is not known to serve clients; nil for one that does.
	Probe(ctx context.Context, members []netip.AddrPort) []error
}

var errNoEtcdProber = errors.New("there is no way to probe it")

// probeEtcdMembers notes in the inventory which control-plane nodes lack a working member of an etcd cluster that the API
// server's readiness does not cover. Only the replacement of one of several control-plane nodes can cost etcd its quorum.
func (c *rollCluster) probeEtcdMembers(ctx context.Context, inv *inventory) {
	if c.step.ID.Replaces() != cluster.RoleControlPlane || inv.desiredControlPlaneNodeCount() == 1 {
		return
	}
	type member struct{ instance, etcd string }
	var members []member
	var addresses []netip.AddrPort
	for _, etcd := range inv.Features.Spec.EtcdOutsideReadiness() {
		for _, g := range inv.groups(cluster.RoleControlPlane) {
			for _, i := range g.Living() {
				if inv.nodes[i.ID] != nil {
					members, addresses = append(members, member{i.ID, etcd.Name}), append(addresses, netip.AddrPortFrom(i.Addr, etcd.Port))
				}
			}
		}
	}
	if len(members) == 0 {
		return
	}
	results := slices.Repeat([]error{errNoEtcdProber}, len(members))
	if c.Etcd != nil {
		results = c.Etcd.Probe(ctx, addresses)
	}
	for n, err := range results {
		if m := members[n]; err != nil {
			inv.etcdProblems[m.instance] = fmt.Sprintf("has no member of etcd cluster %s that is known to work: %s", m.etcd, humanize.Line(err.Error()))
		}
	}
}

// PortForwardEtcd implements [EtcdProber] with port-forwards through the cluster's API server.
type PortForwardEtcd struct {
	// Via is the kubeconfig.
	Via kube.Config
}

var _ EtcdProber = PortForwardEtcd{}

// etcdProbeTimeout bounds one call of [PortForwardEtcd.Probe].
const etcdProbeTimeout = 15 * time.Second

// Probe begins a TLS handshake with each member.
//
// etcd opens its client port when it starts, so a TCP connection, which is the load balancer's health check, proves little. It
// answers only once it has joined a quorum (etcd v3.6.12:server/embed/serve.go:135). While etcd-manager keeps a member in
// quarantine, the member listens on another port.
func (f PortForwardEtcd) Probe(ctx context.Context, members []netip.AddrPort) []error {
	ctx, cancel := context.WithTimeout(ctx, etcdProbeTimeout)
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
