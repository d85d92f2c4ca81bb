// Package probe checks over the network what no API can tell an audit: whether the names in boot configurations
// resolve, and which names are in the certificates of boot servers and load balancers.
//
// It runs on the operator's machine, not on a node, so the lack of an answer proves nothing and is reported as a gap.
// It trusts no certificate, sends nothing after the handshake, and leaves the evaluation to package audit.
package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// Config configures probes. The zero value uses the machine's network.
type Config struct {
	// Timeout bounds each probe; zero means 2 s. A probe that takes longer is a gap.
	Timeout time.Duration
	// Resolve looks up a name; nil uses the machine's resolver.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	// Dial connects to HOST:PORT; nil uses [net.Dialer].
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

const maxConcurrentProbes = 16

// Run probes the names and servers of the input's boot configurations and load
// balancers. It does not fail: probes without a result, those that ctx ends included,
// are gaps.
func Run(ctx context.Context, in audit.Input, c Config) audit.Probes {
	c.Timeout = cmp.Or(c.Timeout, 2*time.Second)
	if c.Resolve == nil {
		c.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{}).DialContext
	}
	p := prober{Config: c, in: in}
	names, servers := probeTargets(in)
	var g errgroup.Group
	g.SetLimit(maxConcurrentProbes)
	for _, host := range names {
		g.Go(func() error { p.resolveName(ctx, host); return nil })
	}
	for _, s := range servers {
		g.Go(func() error { p.readCertificate(ctx, s); return nil })
	}
	_ = g.Wait() // failures are gaps
	slices.SortFunc(p.out.Gaps, func(a, b cloud.Gap) int { return strings.Compare(a.String(), b.String()) })
	return p.out
}

type prober struct {
	Config
	in audit.Input

	mu  sync.Mutex // guards out
	out audit.Probes
}

func (p *prober) recordFailedProbe(what, subject, why string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.out.Gaps = append(p.out.Gaps, cloud.Gap{What: what, Subject: subject, Why: why})
}

// resolveName resolves a name of a boot configuration. That it does not exist is a result,
// unless it may be in a private zone.
func (p *prober) resolveName(ctx context.Context, host string) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	addrs, err := p.Resolve(ctx, host)
	var dns *net.DNSError
	switch {
	case err == nil:
	case errors.As(err, &dns) && dns.IsNotFound && p.in.DNSMode() != cluster.Private:
		addrs = nil
	default:
		p.recordFailedProbe("name", host, "does not resolve from this machine: "+err.Error())
		return
	}
	for i, a := range addrs {
		addrs[i] = a.Unmap()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out.Resolved == nil {
		p.out.Resolved = map[string][]netip.Addr{}
	}
	p.out.Resolved[host] = addrs
}

// errCertificateRead ends a handshake after the certificate was read.
var errCertificateRead = errors.New("certificate seen")

// readCertificate reads the names in a server's certificate. From the operator's machine a private address, or a name
// that resolves to one, may belong to another network, so a certificate without a name of the cluster is reported as a
// gap.
func (p *prober) readCertificate(ctx context.Context, s server) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	leaf, err := p.handshake(ctx, s)
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok {
			err = op.Err // the address is the subject
		}
		p.recordFailedProbe("serving certificate", s.addr, err.Error())
		return
	}
	names := slices.Concat(leaf.DNSNames, lists.Map(leaf.IPAddresses, net.IP.String))
	ours := slices.ContainsFunc(names, func(n string) bool { return isSubdomain(p.in.Spec.Name, n) })
	if !ours && !isPublic(s.addr) {
		p.recordFailedProbe("serving certificate", s.addr, fmt.Sprintf("the server that this machine reaches has a certificate for %s, and for none of the cluster's names", summarizeNames(names)))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out.TLSNames == nil {
		p.out.TLSNames, p.out.Leaves = map[string][]string{}, map[string]*x509.Certificate{}
	}
	p.out.TLSNames[s.addr], p.out.Leaves[s.addr] = names, leaf
}

// handshake returns the certificate of a server.
func (p *prober) handshake(ctx context.Context, s server) (*x509.Certificate, error) {
	conn, err := p.Dial(ctx, "tcp", s.addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var leaf *x509.Certificate
	err = tls.Client(conn, &tls.Config{
		ServerName: s.name,
		// The names are only read, and nothing is sent.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf = state.PeerCertificates[0]
			return errCertificateRead
		},
	}).HandshakeContext(ctx)
	if leaf == nil {
		return nil, err
	}
	return leaf, nil
}

// isPublic reports whether HOST is an address that is not private.
func isPublic(at string) bool {
	a, err := netip.ParseAddrPort(at)
	return err == nil && a.Addr().IsGlobalUnicast() && !a.Addr().IsPrivate()
}

func isSubdomain(domain, host string) bool {
	return strings.HasSuffix(strings.ToLower(strings.TrimSuffix(host, ".")), "."+strings.ToLower(domain))
}

// summarizeNames lists the first two names and counts the others.
func summarizeNames(names []string) string {
	const few = 2
	switch {
	case len(names) == 0:
		return "no name"
	case len(names) > few:
		return fmt.Sprintf("%s and %d others", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}
