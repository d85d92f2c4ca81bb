package node

import (
	"context"
	"crypto"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/record"
)

// recordLifetime is how long a published record outlives its publisher. Health checks on every reader drop a dead
// server within seconds; this only bounds how long the mesh keeps the record.
const recordLifetime = 30 * time.Second

// A publisher publishes this node's own server of one service while its check
// answers.
type publisher struct {
	service string   // short name, as in the view
	names   []string // full names, as in records
	addr    netip.AddrPort
	checker *health.Checker
	view    *discovery.View
	log     *slog.Logger

	// mesh is nil on a control plane that has left gossip; the server is then added to the local view only.
	mesh  GossipMesh
	creds *identityStore

	published   bool
	initialized bool // whether setState was called; an earlier run may have published
}

// run publishes and withdraws the server until ctx ends. A healthy server then stays published until its record
// expires: a restart of the daemon does not affect the server, and a withdrawal would make every reader drop it.
func (p *publisher) run(ctx context.Context) error {
	refresh := time.NewTicker(recordLifetime / 3)
	defer refresh.Stop()
	for {
		r := p.checker.Results()[p.addr]
		switch {
		case r.Health == endpoint.Up:
			p.setState(true, r.Reason)
		case r.Health.IsOutOfRotation():
			p.setState(false, r.Reason)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-p.checker.Changed():
		case <-refresh.C:
			if p.published {
				p.publishAll(true)
			}
		}
	}
}

// setState publishes or withdraws the server.
func (p *publisher) setState(up bool, reason string) {
	if p.initialized && up == p.published {
		return
	}
	p.initialized, p.published = true, up
	p.log.Info("local server changed state", "service", p.service, "addr", p.addr.String(), "published", up, "reason", reason)
	if up {
		p.view.SetAddresses(p.service, endpoint.Self, []netip.AddrPort{p.addr})
	} else {
		p.view.RemoveSource(p.service, endpoint.Self)
	}
	p.publishAll(up)
}

// publishAll publishes the server's state in the mesh, under every name.
func (p *publisher) publishAll(up bool) {
	if p.mesh == nil {
		return
	}
	for _, name := range p.names {
		if err := p.publish(name, up); err != nil {
			p.log.Error("cannot publish a record", "name", name, "err", err)
		}
	}
}

// publish gossips a signed record of this node for name: with its server's address if up, otherwise a withdrawal.
func (p *publisher) publish(name string, up bool) error {
	now := time.Now()
	// Read each time: the certificate is renewed while the node runs.
	creds, _ := p.creds.get()
	if creds == nil {
		return nil // the status reports why; the next refresh is soon
	}
	cert := creds.Current()
	key, ok := cert.PrivateKey.(crypto.Signer)
	if !ok {
		return fmt.Errorf("the key of %s cannot sign", creds.Identity())
	}
	r := record.Record{Name: name, Publisher: creds.Identity().Node}
	if up {
		r.Addrs = []netip.AddrPort{p.addr}
	}
	// An earlier run of this node may have published with a clock that was ahead; the record must be newer than any
	// that the mesh still has.
	var last record.Clock
	records := p.mesh.Records()
	own, ok := records.Get(r.Key())
	if !ok && !up {
		return nil // there is no record to withdraw
	}
	if ok {
		last = own.Clock
	}
	r.Clock = last.Next(now)
	r.Expires = r.Clock.Time().Add(recordLifetime)
	s, err := record.Sign(r, cert.Leaf.Raw, key)
	if err != nil {
		return fmt.Errorf("sign %q: %w", name, err)
	}
	return p.mesh.Publish(s)
}
