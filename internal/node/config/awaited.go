package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

// CheckLateFiles reports missing or invalid files that the daemon waits for instead of refusing to start, since the
// configured addresses may serve until the files appear. Files that enrollment writes are not checked, but the
// enrollment token is.
//
// With beforeJoin, a Kubernetes file that does not exist yet is returned in pending, not as an error.
func (c Config) CheckLateFiles(beforeJoin bool) (pending []error, _ error) {
	var errs []error
	enrolls := c.UsesEnrollment()
	shared := false // whether any service's servers are verified with the node's CA
	for i, s := range c.Services {
		if s.Certificate != "" {
			if _, err := ReadKeyPair(s.Certificate, s.Key); err != nil {
				errs = append(errs, fmt.Errorf("%s: certificate %w; until it can be read, health checks are anonymous", s.fieldPath(i), err))
			}
		}
		if s.CA == "" {
			shared = true
			continue
		}
		if enrolls && s.CA == c.EnrolledCAFile() {
			continue
		}
		if _, err := ReadRoots(s.CA); err != nil {
			errs = append(errs, fmt.Errorf("%s: ca %w; put the CA certificate of these servers there; until then, they are used without verification", s.fieldPath(i), err))
		}
	}
	switch path := c.CAFile(); {
	case path != "" && (shared || c.CA != ""):
		if _, err := ReadRoots(path); err != nil {
			errs = append(errs, fmt.Errorf("ca %w; put the CA certificate of the servers there; until then, they are used without verification", err))
		}
	case !shared:
	case c.CAPin != "" && !enrolls:
		errs = append(errs, errors.New("caPin needs discovery.servers, from which the node downloads its CA certificate; set discovery.servers, or set ca to the CA's file"))
	}
	if enrolls {
		errs = append(errs, c.checkToken())
	}
	if s := c.EndpointSlice; s != nil {
		errs = append(errs, s.checkCredentials())
		if s.Certificate == "" && s.TokenFile == "" && !enrolls && !fileExists(filepath.Join(c.StateDir, "node.crt")) {
			errs = append(errs, errors.New("endpointSlice: the node has no credentials for reading EndpointSlices; set certificate or tokenFile"))
		}
	}
	var rejected []error
	for _, err := range errs {
		if beforeJoin && errors.Is(err, fs.ErrNotExist) {
			pending = append(pending, err)
		} else {
			rejected = append(rejected, err)
		}
	}
	return pending, errors.Join(rejected...)
}

// canStartWithoutCA reports whether the node can work before its CA certificate exists: a worker that does not gossip
// uses its servers unverified until then.
func (c Config) canStartWithoutCA() bool { return c.Role == identity.Worker && c.Mesh == nil }

// checkCredentials returns an error if the credentials for the EndpointSlice cannot be read.
func (s *EndpointSlice) checkCredentials() error {
	if s.Certificate != "" {
		_, err := s.KeyPair()
		return err
	}
	if s.TokenFile != "" {
		if _, err := os.ReadFile(s.TokenFile); err != nil {
			return fmt.Errorf("endpointSlice.tokenFile %s: %w", s.TokenFile, withoutPath(err))
		}
	}
	return nil
}

func (s *EndpointSlice) KeyPair() (*tls.Certificate, error) {
	pair, err := ReadKeyPair(s.Certificate, s.Key)
	if err != nil {
		return nil, fmt.Errorf("endpointSlice.certificate %w", err)
	}
	return pair, nil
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

// ReadRoots reads a CA's certificate. Errors begin with the path.
func ReadRoots(path string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, withoutPath(err))
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: no PEM certificate found", path)
	}
	return roots, nil
}

// ReadTrustedRoots reads a CA certificate, and the additional CAs that are trusted during a CA rotation.
func (c Config) ReadTrustedRoots(path string) (*x509.CertPool, error) {
	roots, err := ReadRoots(path)
	if err != nil {
		return nil, err
	}
	if also, err := os.ReadFile(c.additionalCAFile()); err == nil {
		roots.AppendCertsFromPEM(also)
	}
	return roots, nil
}
