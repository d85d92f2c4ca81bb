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
)

// clientCertificate is what the checks of a service present. One that cannot be read is
// no reason to take a server for dead: it is asked anonymously, and the status says so.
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

// rootsEvery is the time between two looks at a CA's file that is not there yet.
const rootsEvery = time.Second

// awaitRoots returns how the servers of a service are checked, as soon as their CA can be
// read; ok is false when ctx ended first. Until then nothing can be checked, and
// everything that the node was configured with serves unchecked. The file may well come
// after the daemon: kubeadm writes it when the node joins, perhaps by this very daemon.
func (n *Node) awaitRoots(ctx context.Context, s *service) (cfg health.Config, ok bool) {
	if n.cfg.Enrols() && (s.cfg.CA == "" || s.cfg.CA == n.cfg.LearntCA()) {
		select {
		case <-ctx.Done():
			return cfg, false
		case <-n.trusted:
		}
	}
	tick := time.NewTicker(rootsEvery)
	defer tick.Stop()
	for {
		cfg, err := n.checkConfig(s.cfg)
		n.view.SetBlind(s.cfg.Name, err != nil)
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

// rootsAgain is the time between two looks at a CA's file that has been read: a cluster's
// CA is renewed while its nodes run.
const rootsAgain = 10 * time.Second

// checkByPresentRoots checks the servers of a service, and begins anew when the file of
// their CA has another content. One that is damaged or gone changes nothing.
func (n *Node) checkByPresentRoots(ctx context.Context, s *service) error {
	for {
		cfg, ok := n.awaitRoots(ctx, s)
		if !ok {
			return nil
		}
		g, run := errgroup.WithContext(ctx)
		run, stop := context.WithCancel(run)
		g.Go(func() error {
			defer stop()
			n.awaitOtherRoots(run, s, cfg.Roots)
			return nil
		})
		g.Go(func() error {
			defer stop()
			return n.check(run, s, cfg)
		})
		if err := g.Wait(); ctx.Err() != nil || err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
		n.log.Info("the CA of the servers has changed", "service", s.cfg.Name)
	}
}

// awaitOtherRoots returns when other roots than these can be read, or when ctx ends.
func (n *Node) awaitOtherRoots(ctx context.Context, s *service, roots *x509.CertPool) {
	tick := time.NewTicker(rootsAgain)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now, err := n.checkConfig(s.cfg); err == nil && !now.Roots.Equal(roots) {
			return
		}
	}
}

func (n *Node) checkConfig(s config.Service) (health.Config, error) {
	path, read := s.CA, config.ReadRoots
	if path == "" {
		path, read = n.cfg.CAFile(), n.cfg.Roots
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
