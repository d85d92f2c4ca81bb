package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/connlimit"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/timing"
)

// serveDiscovery serves the worker-facing API: enrolment and the endpoint
// stream, on control-plane nodes. They also exchange revocations through it.
func (n *Node) serveDiscovery(ctx context.Context, ln net.Listener) error {
	creds := n.identity.await(ctx)
	if creds == nil {
		return nil
	}
	tlsConfig, err := enrol.ServerTLS(creds)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	var background sync.WaitGroup
	defer background.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if n.cfg.Discovery.CAKey != "" && !n.registerEnrollment(mux) {
		background.Go(func() { n.retryRegisterEnrollment(ctx, mux) })
	}
	revocations := n.revocations(creds)
	mux.Handle("POST "+enrol.RevocationsPath, revocations)
	background.Go(func() { n.exchangeRevocations(ctx, revocations, creds) })
	port := n.cfg.Discovery.Listen.Port()
	streams := newStreamAuthorizer(creds.Verifier(), n.ledger)
	mux.HandleFunc("GET "+discovery.StreamPath, func(w http.ResponseWriter, r *http.Request) {
		streams.authorize(w, r, func(ctx context.Context, id identity.Identity) {
			n.log.Debug("endpoint stream opened", "reader", id.Node)
			discovery.ServeStream(w, r.WithContext(ctx), n.view, port)
		})
	})
	return connlimit.ServeTLS(ctx, ln, mux, tlsConfig, n.log)
}

// registerEnrollment adds enrolment and renewal to mux, and reports whether it could.
func (n *Node) registerEnrollment(mux *http.ServeMux) bool {
	server, err := n.newEnrollmentServer()
	n.conditions.set("worker enrollment on this node", err)
	if err == nil {
		mux.Handle(enrol.EnrolPath, server)
		mux.Handle(enrol.RenewPath, server)
	}
	return err == nil
}

// retryRegisterEnrollment retries until it succeeds or ctx ends: the CA's key may appear later, or a file descriptor
// become free.
func (n *Node) retryRegisterEnrollment(ctx context.Context, mux *http.ServeMux) {
	for {
		if timing.Sleep(ctx, identityPollInterval) != nil {
			return
		}
		if n.registerEnrollment(mux) {
			return
		}
	}
}

func (n *Node) newEnrollmentServer() (*enrol.Server, error) {
	d := n.cfg.Discovery
	ca, err := enrol.LoadCA(n.cfg.EnrolledCAFile(), d.CAKey, n.cfg.Cluster)
	if err != nil {
		return nil, fmt.Errorf("discovery.caKey: %w", err)
	}
	return enrol.NewServer(enrol.ServerConfig{CA: ca, Tokens: &enrol.TokenStore{Path: d.Tokens}, Ledger: n.ledger, Log: n.log})
}

// followDiscovery follows the endpoint stream with the node's current identity.
func (n *Node) followDiscovery(ctx context.Context) error {
	return n.identity.runWithCurrent(ctx, func(ctx context.Context, creds *enrol.Credentials) error {
		return n.stream.Run(ctx, creds.TLSClientConfig(enrol.ServerName(n.cfg.Cluster)))
	})
}

// A pinReader reloads caPin from the configuration file. Safe for concurrent use.
type pinReader struct {
	file string

	mu   sync.Mutex
	stat fs.FileInfo // of the file when it was read; guarded by mu
	text string      // guarded by mu; "" means to use the pin that the daemon started with
}

// read returns the CA public key hash (caPin) now in the configuration file of the node that started with was. A file
// that cannot be read, or is another node's, changes nothing, and is read again the next time.
func (r *pinReader) read(was config.Config) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	stat, err := os.Stat(r.file)
	if err == nil && (r.stat == nil || !os.SameFile(stat, r.stat) || !stat.ModTime().Equal(r.stat.ModTime()) || stat.Size() != r.stat.Size()) {
		if now, err := config.LoadConfig(r.file); err == nil && now.Identity() == was.Identity() {
			r.stat, r.text = stat, now.CAPin
		}
	}
	return cmp.Or(r.text, was.CAPin)
}

func (n *Node) newEnrollmentClient() (*enrol.Client, error) {
	present := n.cfg
	present.CAPin = n.pins.read(n.cfg)
	pin, err := present.Pin()
	if err != nil {
		return nil, err
	}
	// A CA that was learned under an earlier pin must not override this pin.
	caFile := n.cfg.CA
	if caFile == "" && pin.IsZero() {
		caFile = n.cfg.CAFile()
	}
	cfg := enrol.ClientConfig{
		ServerName: enrol.ServerName(n.cfg.Cluster),
		Pin:        pin,
		CAFile:     caFile,
		PerServer:  discovery.DialTimeout,
		Discovered: func() []string {
			var servers []string
			for _, e := range n.view.AllEndpoints(discovery.DiscoveryService) {
				servers = append(servers, e.Addr.String())
			}
			if n.cfg.Role == identity.ControlPlane {
				servers = append(servers, n.otherControlPlaneNodes()...)
			}
			return servers
		},
		Log: n.log,
	}
	return enrol.NewClient(cfg)
}

// otherControlPlaneNodes returns the presumed discovery addresses of the other control-plane nodes: those of the API
// servers, with this node's discovery port.
func (n *Node) otherControlPlaneNodes() (servers []string) {
	port := uint16(config.DiscoveryPort)
	if d := n.cfg.Discovery; d != nil && d.Listen.Port() != 0 {
		port = d.Listen.Port()
	}
	for _, s := range n.cfg.Services {
		for _, e := range n.view.AllEndpoints(s.Name) {
			if at := netip.AddrPortFrom(e.Addr.Addr(), port).String(); e.Addr.Addr() != s.Publish.Addr() && !slices.Contains(servers, at) {
				servers = append(servers, at)
			}
		}
	}
	return servers
}

// followSlice follows the kubernetes EndpointSlice.
func (n *Node) followSlice(ctx context.Context) error {
	cfg := n.cfg.EndpointSlice
	select {
	case <-ctx.Done():
		return nil
	case <-n.caReady:
	}
	target := n.services[slices.IndexFunc(n.cfg.Services, func(s config.Service) bool { return s.Name == cfg.Service })]
	checks, ok := n.awaitRoots(ctx, target)
	if !ok {
		return nil
	}
	tlsConfig := &tls.Config{ServerName: target.cfg.ServerName, RootCAs: checks.Roots, MinVersion: tls.VersionTLS12}
	if cfg.Certificate != "" {
		tlsConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cfg.KeyPair() }
	} else if cfg.TokenFile == "" {
		// Anonymous until the node has an identity.
		tlsConfig.GetClientCertificate = func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if creds, _ := n.identity.get(); creds != nil {
				return creds.TLSClientConfig("").GetClientCertificate(asked)
			}
			return new(tls.Certificate), nil
		}
	}
	return n.slice.Run(ctx, tlsConfig)
}
