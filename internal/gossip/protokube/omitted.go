package protokube

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

// An omittedServer is a server that is in the hosts block but not in the newest record. That does not show that it is
// gone: the record may come from the far side of a partition, from the other half of a secret rotation, or from a peer
// that knows less than this node did before it restarted. So the server stays in the block, after the recorded ones,
// while it answers with a certificate of the cluster.
type omittedServer struct {
	name string
	addr netip.AddrPort
}

const (
	// maxRetention bounds how long a server that was removed on purpose stays.
	maxRetention = time.Hour
	// Checks are lenient, because an omitted server that is found down is not checked again, and clients try it last. A
	// server that refuses connections is still removed at once.
	omittedProbeTimeout     = 10 * time.Second
	omittedFailureThreshold = 3
	omittedCheckDuration    = 2 * omittedProbeTimeout // all probes of one verdict
	// maxOmitted bounds the checks: anybody can make up records.
	maxOmitted = 32
)

// kopsCA returns the file in which nodeup has put the cluster's CA, or "" (PathSrvKubernetes in nodeup/pkg/model/context.go of kOps).
func kopsCA() string {
	for _, path := range []string{"/etc/srv/kubernetes/ca.crt", "/srv/kubernetes/ca.crt"} {
		if _, err := readCACertPool(path); err == nil {
			return path
		}
	}
	return ""
}

func readCACertPool(path string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--ca: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("--ca %s: no PEM certificate found", path)
	}
	return roots, nil
}

// enableOmittedChecks keeps servers that a record drops in the hosts file while they serve a certificate from roots.
func (d *daemon) enableOmittedChecks(roots *x509.CertPool) {
	d.table.keepsOmitted = true
	d.newChecker = func(name string) (checker, error) {
		_, path := defaultPort(name)
		for _, p := range d.cfg.Publish {
			if p.Name == name {
				path = p.Path
			}
		}
		return health.New(health.Config{ServerName: name, Roots: roots, Path: path, Timeout: omittedProbeTimeout, Fall: omittedFailureThreshold})
	}
}

// watchOmitted probes a server that a record dropped, until it leaves the hosts file, is recorded again, or ctx ends.
func (d *daemon) watchOmitted(ctx context.Context, l omittedServer) {
	c, err := d.newChecker(l.name)
	if err != nil {
		d.table.removeOmitted(l, err.Error())
		return
	}
	c.SetTargets([]netip.AddrPort{l.addr})
	ctx, stop := context.WithCancel(ctx)
	var checking sync.WaitGroup
	checking.Go(func() { _ = c.Run(ctx) }) // which ends with ctx only
	defer func() { stop(); checking.Wait() }()

	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	var own stallDetector
	for since := time.Now(); !d.table.forgetIfRecorded(l); {
		r := c.Results()[l.addr]
		own.tick(time.Now())
		r.Health = own.effectiveHealth(r, omittedCheckDuration)
		if why := removalReason(r, time.Since(since)); why != "" {
			d.table.removeOmitted(l, why)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-c.Changed():
		case <-tick.C:
		}
	}
}

// removalReason returns why a server, missing from its record for stayed, must now leave the hosts file, or "".
func removalReason(r health.Result, stayed time.Duration) string {
	switch {
	case stayed >= maxRetention:
		return "missing from the gossip record for " + humanize.Duration(maxRetention)
	case r.Health == endpoint.Up, r.Health == endpoint.Unknown: // an unknown result is caused by this node
		return ""
	}
	return cmp.Or(r.Reason, "the server does not respond")
}

// retainOmitted keeps the servers of a name that recorded lacks, and returns those that were not kept before. The
// caller holds mu.
func (t *addressTable) retainOmitted(name string, recorded []netip.Addr) (added []omittedServer) {
	if !t.keepsOmitted || !slices.Contains(t.policy.Names, name) {
		return nil
	}
	for _, e := range t.table(name).All() {
		l := omittedServer{name, e.Addr}
		if !slices.Contains(recorded, e.Addr.Addr()) && !slices.Contains(t.omitted, l) && len(t.omitted) < maxOmitted {
			t.omitted = append(t.omitted, l)
			added = append(added, l)
		}
	}
	return added
}

// servers returns the block's servers for a name: the recorded ones, then the omitted ones. The caller holds mu.
func (t *addressTable) servers(name string) []endpoint.Endpoint {
	all := t.table(name).All()
	for _, l := range t.omitted {
		if l.name == name && !t.isRecorded(l) {
			all = append(all, endpoint.Endpoint{Addr: l.addr, Sources: []endpoint.Source{endpoint.Disk}})
		}
	}
	return all
}

// isRecorded reports whether a record has the server again. The caller holds mu.
func (t *addressTable) isRecorded(l omittedServer) bool {
	return slices.ContainsFunc(t.table(l.name).All(), func(e endpoint.Endpoint) bool { return e.Addr == l.addr })
}

// forgetIfRecorded stops tracking the server and returns true if a record has it again.
func (t *addressTable) forgetIfRecorded(l omittedServer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.isRecorded(l) {
		return false
	}
	t.omitted = slices.DeleteFunc(t.omitted, func(other omittedServer) bool { return other == l })
	return true
}

// removeOmitted removes an omitted server from the block.
func (t *addressTable) removeOmitted(l omittedServer, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.omitted = slices.DeleteFunc(t.omitted, func(other omittedServer) bool { return other == l })
	t.log.Info("removing a server from the hosts block that is no longer in the gossip record", "name", l.name, "address", l.addr.Addr(), "why", why)
	t.notifyChanged()
}
