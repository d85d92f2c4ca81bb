package enrol

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/disk/secretfile"
	"github.com/muster-dev/muster/internal/node/identity"
)

// ErrExpired says that the certificate on disk has expired. It cannot be renewed any more, because a renewal is
// authenticated by the certificate itself.
var ErrExpired = errors.New("certificate has expired")

// ErrUnusable means that the files on disk are not an identity that the cluster would accept, as after a change of its
// CA or with a damaged file. Enrolling again fixes it.
var ErrUnusable = errors.New("node certificate is unusable")

// unusableError marks an error as ErrUnusable without changing its text.
type unusableError struct{ error }

func (unusableError) Is(target error) bool { return target == ErrUnusable }
func (u unusableError) Unwrap() error      { return u.error }

// errMissingCA means that only the CA certificate is missing or damaged. It is public, so it can be downloaded again.
var errMissingCA = errors.New("the CA certificate is missing")

// recheckInterval is the least time between two checks of whether another process has replaced the certificate's
// file.
const recheckInterval = 10 * time.Second

// Credentials are a node's key and certificate and the cluster's authority, kept in sync with the files of the state
// directory. Safe for concurrent use.
type Credentials struct {
	state    stateDir
	id       identity.Identity
	ca       *x509.Certificate
	verifier identity.Verifier
	log      *slog.Logger

	mu              sync.Mutex // guards the fields below
	current         tls.Certificate
	stat            fs.FileInfo // of the certificate's file when it was read
	checked         time.Time
	lastReloadError string // logged once
	renewalError    string // why the certificate could not be renewed when it was due
}

// LoadCredentials reads the state directory of the node id: node.key (which only its owner may read), node.crt and
// ca.crt. If there is no certificate the error is fs.ErrNotExist; if it has expired, ErrExpired; a certificate of
// another node, cluster or authority is refused. Log gets one line whenever the certificate changes; nil means none.
func LoadCredentials(dir string, id identity.Identity, log *slog.Logger) (*Credentials, error) {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	c := &Credentials{state: stateDir(dir), id: id, log: log}
	stat, err := os.Stat(c.state.certPath())
	if err != nil {
		return nil, fmt.Errorf("load node certificate: %w", err)
	}
	if c.ca, err = c.state.readCA(); err != nil {
		return nil, fmt.Errorf("load node certificate: %w", err)
	}
	c.verifier = verifierOf(c.ca, id.Cluster)
	now := time.Now()
	pair, err := c.read(now)
	if err != nil {
		return nil, fmt.Errorf("load node certificate: %w", err)
	}
	c.current, c.stat, c.checked = *pair, stat, now
	return c, nil
}

// readCA reads the CA certificate. If it is missing, the error is not fs.ErrNotExist: that would mean a node that has
// yet to enrol.
func (d stateDir) readCA() (*x509.Certificate, error) {
	ca, err := readCertificate(d.caCertPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missingCAError{fmt.Errorf("%s is missing, but %s exists; remove the node certificate and enroll again", d.caCertPath(), d.certPath())}
	}
	if err == nil {
		if err = checkCA(ca); err != nil {
			err = fmt.Errorf("%s: %w", d.caCertPath(), err)
		}
	}
	if err != nil {
		return nil, missingCAError{err}
	}
	return ca, nil
}

// missingCAError marks an error as errMissingCA without changing its text. It does not unwrap: a missing CA must not
// look like a node that has yet to enroll.
type missingCAError struct{ error }

func (missingCAError) Is(target error) bool { return target == errMissingCA || target == ErrUnusable }

// read returns the certificate and key on disk if they are this node's and valid at time now.
func (c *Credentials) read(now time.Time) (*tls.Certificate, error) {
	pair, err := c.state.readKeyPair()
	if err != nil {
		return nil, err
	}
	claimed, err := identity.FromCertificate(pair.Leaf)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.state.certPath(), err)
	}
	if claimed != c.id {
		return nil, fmt.Errorf("%s belongs to %s, but this node is %s; if the node was renamed, remove the file and enroll again", c.state.certPath(), claimed, c.id)
	}
	if err := pair.Leaf.CheckSignatureFrom(c.ca); err != nil {
		return nil, unusableError{fmt.Errorf("%s was not issued by the CA in %s (%s)", c.state.certPath(), c.state.caCertPath(), PinOf(c.ca))}
	}
	if now.After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("%s: %w at %s; enroll again with a new token", c.state.certPath(), ErrExpired, pair.Leaf.NotAfter.Format(time.RFC3339))
	}
	if _, err := c.verifier.Verify(pair.Leaf, now); err != nil {
		return nil, fmt.Errorf("%s: %w", c.state.certPath(), err)
	}
	return pair, nil
}

// LoadOrEnrol returns the node's credentials: those in dir or, if there are none that the client's authority accepts,
// new ones from its servers, for the token in tokenFile. It returns when it has them, when they are definitively
// refused, or when ctx ends. The state directory is created if needed. A certificate of another node is never replaced.
func LoadOrEnrol(ctx context.Context, dir string, client *Client, tokenFile string, id identity.Identity) (*Credentials, error) {
	if err := id.Validate(); err != nil {
		return nil, fmt.Errorf("enroll: %w", err)
	}
	creds, err := client.load(ctx, dir, id)
	switch {
	case err == nil:
		return creds, nil
	case errors.Is(err, ErrExpired), errors.Is(err, ErrUnusable):
		client.cfg.Log.Warn("enrolling again", "reason", err)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	if failed := enrolAndSaveCredentials(ctx, stateDir(dir), client, tokenFile, id); failed != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, failed
		}
		return nil, fmt.Errorf("%w; and then %w", err, failed)
	}
	return LoadCredentials(dir, id, client.cfg.Log)
}

// load returns the credentials in dir if the client trusts their authority. If only the authority's own certificate is
// missing or damaged, it is asked for again.
func (c *Client) load(ctx context.Context, dir string, id identity.Identity) (*Credentials, error) {
	creds, err := LoadCredentials(dir, id, c.cfg.Log)
	if errors.Is(err, errMissingCA) {
		ca, asked := c.fetchCA(ctx)
		if asked != nil {
			return nil, fmt.Errorf("%w; downloading it failed: %w", err, asked)
		}
		if err := writeFile(stateDir(dir).caCertPath(), encodeCertificatePEM(ca.Raw), 0o644); err != nil {
			return nil, fmt.Errorf("load node certificate: %w", err)
		}
		c.cfg.Log.Warn("restored the CA certificate", "file", stateDir(dir).caCertPath(), "was", err)
		creds, err = LoadCredentials(dir, id, c.cfg.Log)
	}
	if err != nil {
		return nil, err
	}
	if err := c.trust.checkPin(creds.ca); err != nil {
		return nil, unusableError{fmt.Errorf("load node certificate: %s: %w", creds.state.caCertPath(), err)}
	}
	return creds, nil
}

// Accepts reports whether the client's authority is that of creds, and their certificate has not expired.
func (c *Client) Accepts(creds *Credentials) bool {
	return c.trust.checkPin(creds.ca) == nil && time.Now().Before(creds.Current().Leaf.NotAfter)
}

// EnrolAnew enrolls again with a new key, although the certificate in dir has not expired: the control plane has
// revoked it. The files in dir stay until the new certificate is issued.
func EnrolAnew(ctx context.Context, dir string, client *Client, tokenFile string, id identity.Identity) (*Credentials, error) {
	token, err := readTokenFile(tokenFile)
	if err != nil {
		return nil, fmt.Errorf("enroll %s: %w", id, err)
	}
	state := stateDir(dir)
	// Whoever has a copy of the old key must not be able to use what is issued now.
	key, err := state.ensureUsableKey(state.nextKeyPath())
	if err != nil {
		return nil, fmt.Errorf("enroll %s: %w", id, err)
	}
	issued, err := client.Enrol(ctx, token, id, key)
	if err != nil {
		return nil, err
	}
	if err := state.writeRenewed(issued.Certificate); err != nil {
		return nil, fmt.Errorf("enroll %s: %w", id, err)
	}
	client.cfg.Log.Info("enrolled again", "identity", id, "server", issued.Server, "notAfter", issued.Certificate.NotAfter)
	return LoadCredentials(dir, id, client.cfg.Log)
}

func enrolAndSaveCredentials(ctx context.Context, state stateDir, client *Client, tokenFile string, id identity.Identity) error {
	token, err := readTokenFile(tokenFile)
	if err != nil {
		return fmt.Errorf("enroll %s: %w", id, err)
	}
	key, err := state.ensureUsableKey(state.keyPath())
	if err != nil {
		return fmt.Errorf("enroll %s: %w", id, err)
	}
	issued, err := client.Enrol(ctx, token, id, key)
	if err != nil {
		return err
	}
	if err := state.writeIssued(issued.Certificate, issued.CA); err != nil {
		return fmt.Errorf("enroll %s: %w", id, err)
	}
	client.cfg.Log.Info("enrolled", "identity", id, "server", issued.Server, "authority", PinOf(issued.CA), "notAfter", issued.Certificate.NotAfter)
	return nil
}

func readTokenFile(path string) (Token, error) {
	data, err := secretfile.Read(path, maxSecretFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Token{}, fmt.Errorf("no enrollment token at %s; run muster token create on a control-plane node", path)
	}
	if err != nil {
		return Token{}, err
	}
	token, err := ParseToken(string(data))
	if err != nil {
		return Token{}, fmt.Errorf("%s: %w", path, err)
	}
	return token, nil
}

// Identity returns the node's identity.
func (c *Credentials) Identity() identity.Identity { return c.id }

// Verifier returns a verifier of the cluster's certificates.
func (c *Credentials) Verifier() identity.Verifier { return c.verifier }

// Current returns the current certificate with its key and parsed Leaf. Files replaced by another process are noticed
// within ten seconds; while they cannot be read, the last good certificate stays.
func (c *Credentials) Current() tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if now.Sub(c.checked) >= recheckInterval || now.Before(c.checked) {
		c.reload(now)
	}
	return c.current
}

// reload reads the node's certificate and key again if the certificate's file changed. The caller holds mu.
func (c *Credentials) reload(now time.Time) {
	c.checked = now
	stat, err := os.Stat(c.state.certPath())
	if err == nil && sameFile(stat, c.stat) {
		return
	}
	var pair *tls.Certificate
	if err == nil {
		pair, err = c.read(now)
	}
	if err != nil {
		if text := err.Error(); text != c.lastReloadError {
			c.lastReloadError = text
			c.log.Error("certificate on disk is unusable; keeping the current one", "err", err, "notAfter", c.current.Leaf.NotAfter)
		}
		return
	}
	c.log.Info("certificate changed", "from", c.current.Leaf.NotAfter, "to", pair.Leaf.NotAfter)
	c.current, c.stat, c.lastReloadError = *pair, stat, ""
}

// RenewalError returns why the last due renewal failed; empty if it succeeded.
func (c *Credentials) RenewalError() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.renewalError
}

func (c *Credentials) setRenewalError(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.renewalError = ""
	if err != nil {
		c.renewalError = err.Error()
	}
}

// reloadNow reads the certificate and key that this process has just written.
func (c *Credentials) reloadNow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reload(time.Now())
}

// TLSClientConfig returns the TLS configuration for connections to a control-plane node with serverName in its
// certificate (see [ServerName]). It trusts the cluster's authority alone, and presents the node's certificate of the
// time of the handshake.
func (c *Credentials) TLSClientConfig(serverName string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ServerName: serverName,
		RootCAs:    c.verifier.Roots,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert := c.Current()
			return &cert, nil
		},
	}
}
