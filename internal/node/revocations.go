package node

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/timing"
)

// exchangeInterval is the time between two exchanges of revocations, and the deadline of one.
const exchangeInterval = 10 * time.Second

// revocations returns the handler and client with which this node shares revoked certificates with the control plane.
func (n *Node) revocations(creds *enrol.Credentials) *enrol.Revocations {
	r := &enrol.Revocations{Ledger: n.ledger, Verifier: creds.Verifier(), Log: n.log}
	if path := n.cfg.Discovery.Tokens; path != "" {
		r.Tokens = &enrol.TokenStore{Path: path}
	}
	return r
}

// exchangeRevocations exchanges revocations with the other control-plane nodes, at once and then periodically, until ctx ends.
// A failure is no problem of this node: the peer may be down, and a seed may be a worker.
func (n *Node) exchangeRevocations(ctx context.Context, r *enrol.Revocations, creds *enrol.Credentials) {
	transport := discovery.StreamTransport(creds.TLSClientConfig(enrol.ServerName(n.cfg.Cluster)))
	transport.DisableKeepAlives = true // a connection would outlive the certificate that it was opened with
	client := &http.Client{Transport: transport, Timeout: exchangeInterval}
	for range timing.NowAndTicks(ctx, exchangeInterval) {
		var exchanges sync.WaitGroup
		for _, peer := range n.revocationPeers() {
			exchanges.Go(func() {
				if err := r.Exchange(ctx, client, peer); err != nil {
					n.log.Debug("revocations not exchanged", "peer", peer, "err", err)
				}
			})
		}
		exchanges.Wait()
	}
}

// revocationPeers returns where other control-plane nodes may listen. The gossip seeds are known before any record has arrived,
// and while API servers are down.
func (n *Node) revocationPeers() []string {
	peers, own := n.otherControlPlaneNodes(), n.cfg.Discovery.Listen
	if n.cfg.Mesh != nil {
		for _, seed := range n.cfg.Mesh.Seeds {
			if seed.Addr() != own.Addr() {
				peers = append(peers, netip.AddrPortFrom(seed.Addr(), own.Port()).String())
			}
		}
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}
