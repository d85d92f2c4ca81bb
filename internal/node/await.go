package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/timing"
)

// clientCertificate returns the callback that supplies the client certificate for a service's health checks. If the
// certificate cannot be read, the checks are anonymous and the status reports it, so that healthy servers are not
// marked down.
func (s *service) clientCertificate(log *slog.Logger) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := config.ReadKeyPair(s.cfg.Certificate, s.cfg.Key)
		if err != nil {
			why := err.Error()
			if was := s.anonymous.Swap(&why); was == nil || *was != why {
				log.Warn("health checks are anonymous", "service", s.cfg.Name, "reason", why)
			}
			return new(tls.Certificate), nil
		}
		if s.anonymous.Swap(nil) != nil {
			log.Info("health checks now use a client certificate", "service", s.cfg.Name)
		}
		return pair, nil
	}
}

// caPollInterval is how often a CA file that does not exist yet is polled.
const caPollInterval = time.Second

// awaitRoots returns the health check configuration of a service as soon as its CA can be read; ok is false if ctx
// ended first. Until then the configured servers are used unchecked. The file may appear after the daemon starts:
// kubeadm writes it when the node joins, perhaps through this daemon.
func (n *Node) awaitRoots(ctx context.Context, s *service) (cfg health.Config, ok bool) {
	if n.cfg.UsesEnrollment() && (s.cfg.CA == "" || s.cfg.CA == n.cfg.EnrolledCAFile()) {
		select {
		case <-ctx.Done():
			return cfg, false
		case <-n.caReady:
		}
	}
	tick := time.NewTicker(caPollInterval)
	defer tick.Stop()
	for {
		cfg, err := n.loadHealthCheckConfig(s.cfg)
		n.view.SetUnverifiable(s.cfg.Name, err != nil)
		if err == nil {
			if s.unchecked.Swap(nil) != nil {
				n.log.Info("servers are now verified", "service", s.cfg.Name)
			}
			if s.cfg.Certificate != "" {
				cfg.ClientCertificate = s.clientCertificate(n.log)
			}
			return cfg, true
		}
		why := err.Error()
		if was := s.unchecked.Swap(&why); was == nil || *was != why {
			n.log.Warn("servers are used without verification", "service", s.cfg.Name, "reason", why)
		}
		select {
		case <-ctx.Done():
			return cfg, false
		case <-tick.C:
		}
	}
}

// caReloadInterval is how often a CA file is read again: a cluster's CA is renewed while its nodes run.
const caReloadInterval = 10 * time.Second

// runHealthChecksWithCAReload checks the servers of a service, and restarts the checks when their CA file changes. A
// damaged or missing file changes nothing.
func (n *Node) runHealthChecksWithCAReload(ctx context.Context, s *service) error {
	for {
		cfg, ok := n.awaitRoots(ctx, s)
		if !ok {
			return nil
		}
		g, run := errgroup.WithContext(ctx)
		run, stop := context.WithCancel(run)
		g.Go(func() error {
			defer stop()
			n.awaitRootsChange(run, s, cfg.Roots)
			return nil
		})
		g.Go(func() error {
			defer stop()
			return n.runHealthChecks(run, s, cfg)
		})
		if err := g.Wait(); ctx.Err() != nil || err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
		n.log.Info("the CA of the servers has changed", "service", s.cfg.Name)
	}
}

// awaitRootsChange returns when the CA file has different roots, or when ctx ends.
func (n *Node) awaitRootsChange(ctx context.Context, s *service, roots *x509.CertPool) {
	for range timing.Ticks(ctx, caReloadInterval) {
		if now, err := n.loadHealthCheckConfig(s.cfg); err == nil && !now.Roots.Equal(roots) {
			return
		}
	}
}

func (n *Node) loadHealthCheckConfig(s config.Service) (health.Config, error) {
	path, read := s.CA, config.ReadRoots
	if path == "" {
		path, read = n.cfg.CAFile(), n.cfg.ReadTrustedRoots
	}
	if path == "" {
		return health.Config{}, errors.New("no CA certificate; set ca or discovery.servers")
	}
	roots, err := read(path)
	if err != nil {
		return health.Config{}, fmt.Errorf("ca %w", err)
	}
	return health.Config{
		ServerName: s.ServerName,
		Roots:      roots,
		Path:       s.Check,
		Logger:     n.log.With("service", s.Name),
	}, nil
}
