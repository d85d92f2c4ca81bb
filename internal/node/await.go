package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/identity"
)

// CheckAwaited reports files that are missing or no good, and that the daemon waits for
// instead of refusing to start, since what it was configured with may serve until they
// come. What enrolment writes is not among them, but the token for it is.
//
// With beforeJoin, a file of Kubernetes' that does not exist is no fault but among toCome.
func (c Config) CheckAwaited(beforeJoin bool) (toCome []error, _ error) {
	var errs []error
	learns := c.enrols()
	shared := false // whether a service's servers prove themselves by the node's CA
	for i, s := range c.Services {
		if s.Certificate != "" {
			if _, err := readKeyPair(s.Certificate, s.Key); err != nil {
				errs = append(errs, fmt.Errorf("%s: certificate %w; until it can be read, health checks are anonymous", s.at(i), err))
			}
		}
		if s.CA == "" {
			shared = true
			continue
		}
		if learns && s.CA == c.learntCA() {
			continue
		}
		if _, err := readRoots(s.CA); err != nil {
			errs = append(errs, fmt.Errorf("%s: ca %w; put the CA certificate of these servers there; until then, they are used without verification", s.at(i), err))
		}
	}
	switch path := c.caFile(); {
	case path != "" && (shared || c.CA != ""):
		if _, err := readRoots(path); err != nil {
			errs = append(errs, fmt.Errorf("ca %w; put the CA certificate of the servers there; until then, they are used without verification", err))
		}
	case !shared:
	case c.CAPin != "" && !learns:
		errs = append(errs, errors.New("caPin needs discovery.servers, from which the node downloads its CA certificate; set discovery.servers, or set ca to the CA's file"))
	}
	if learns {
		errs = append(errs, c.checkToken())
	}
	if s := c.Slice; s != nil {
		errs = append(errs, s.check())
		if s.Certificate == "" && s.TokenFile == "" && !learns && !fileExists(filepath.Join(c.StateDir, "node.crt")) {
			errs = append(errs, errors.New("endpointSlice: the node has no credentials for reading EndpointSlices; set certificate or tokenFile"))
		}
	}
	var faults []error
	for _, err := range errs {
		if beforeJoin && errors.Is(err, fs.ErrNotExist) {
			toCome = append(toCome, err)
		} else {
			faults = append(faults, err)
		}
	}
	return toCome, errors.Join(faults...)
}

// awaitsCA reports whether the node can do its work before its CA's certificate is there:
// a worker that does not gossip uses its servers unchecked until then.
func (c Config) awaitsCA() bool { return c.Role == identity.Worker && c.Overlay == nil }

// check reports why the slice could not be read now.
func (s *Slice) check() error {
	if s.Certificate != "" {
		_, err := s.keyPair()
		return err
	}
	if s.TokenFile != "" {
		if _, err := os.ReadFile(s.TokenFile); err != nil {
			return fmt.Errorf("endpointSlice.tokenFile %s: %w", s.TokenFile, pathless(err))
		}
	}
	return nil
}

func (s *Slice) keyPair() (*tls.Certificate, error) {
	pair, err := readKeyPair(s.Certificate, s.Key)
	if err != nil {
		return nil, fmt.Errorf("endpointSlice.certificate %w", err)
	}
	return pair, nil
}

// clientCertificate is what the checks of a service present. One that cannot be read is
// no reason to take a server for dead: it is asked anonymously, and the status says so.
func (s *service) clientCertificate(log *slog.Logger) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := readKeyPair(s.cfg.Certificate, s.cfg.Key)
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

// checkToken reports why a node without an identity cannot enrol.
func (c Config) checkToken() error {
	if fileExists(filepath.Join(c.StateDir, "node.crt")) {
		return nil
	}
	path := c.Discovery.TokenFile
	if path == "" {
		return fmt.Errorf("discovery.tokenFile is not set, and %s has no node certificate; set it to a file with a token from muster token create", c.StateDir)
	}
	data, err := secretfile.Read(path, maxConfig)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("discovery.tokenFile %s does not exist, and %s has no node certificate; run muster token create on a control-plane node", path, c.StateDir)
	}
	if err != nil {
		return fmt.Errorf("discovery.tokenFile: %w", err)
	}
	if _, err := enrol.ParseToken(string(data)); err != nil {
		return fmt.Errorf("discovery.tokenFile %s: %w; run muster token create on a control-plane node", path, err)
	}
	return nil
}

// readRoots reads a CA's certificate. Errors begin with the path.
func readRoots(path string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, pathless(err))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: no PEM certificate found", path)
	}
	return roots, nil
}

// roots reads a CA's certificate, and those that are believed beside it for a while.
func (c Config) roots(path string) (*x509.CertPool, error) {
	roots, err := readRoots(path)
	if err != nil {
		return nil, err
	}
	if also, err := os.ReadFile(c.alsoCA()); err == nil {
		roots.AppendCertsFromPEM(also)
	}
	return roots, nil
}

// rootsEvery is the time between two looks at a CA's file that is not there yet.
const rootsEvery = time.Second

// awaitRoots returns how the servers of a service are checked, as soon as their CA can be
// read; ok is false when ctx ended first. Until then nothing can be checked, and
// everything that the node was configured with serves unchecked. The file may well come
// after the daemon: kubeadm writes it when the node joins, perhaps by this very daemon.
func (n *Node) awaitRoots(ctx context.Context, s *service) (cfg health.Config, ok bool) {
	if n.cfg.enrols() && (s.cfg.CA == "" || s.cfg.CA == n.cfg.learntCA()) {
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
		n.view.setBlind(s.cfg.Name, err != nil)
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

func (n *Node) checkConfig(s Service) (health.Config, error) {
	path, read := s.CA, readRoots
	if path == "" {
		path, read = n.cfg.caFile(), n.cfg.roots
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
