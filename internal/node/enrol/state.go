package enrol

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// stateDir is the directory that holds a node's key, certificate and authority.
//
// Key and certificate must change together, but no file system replaces two files at once. So a renewal writes the
// new key as node.key.next, replaces the certificate, and only then renames the key. A reader takes the key that fits
// the certificate, so it finds a matching pair at any time, also after a crash.
type stateDir string

func (d stateDir) keyPath() string     { return filepath.Join(string(d), "node.key") }
func (d stateDir) nextKeyPath() string { return filepath.Join(string(d), "node.key.next") }
func (d stateDir) certPath() string    { return filepath.Join(string(d), "node.crt") }
func (d stateDir) caCertPath() string  { return filepath.Join(string(d), "ca.crt") }

// sameFile reports whether two results of Stat show the same file with the same contents, as far as inode, time and
// size tell.
func sameFile(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

// readKeyPair returns the certificate and the key that belongs to it. Without
// a certificate the error is fs.ErrNotExist; without its key it is not.
func (d stateDir) readKeyPair() (*tls.Certificate, error) {
	pair, err := d.readKeyPairOnce()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		// Retry: a renewal in another process may have replaced one file between the reads.
		pair, err = d.readKeyPairOnce()
	}
	return pair, err
}

func (d stateDir) readKeyPairOnce() (*tls.Certificate, error) {
	leaf, err := readCertificate(d.certPath())
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, path := range []string{d.nextKeyPath(), d.keyPath()} {
		key, err := readKey(path)
		if err == nil && samePublicKey(key.Public(), leaf.PublicKey) {
			return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return nil, unusableError{fmt.Errorf("%s: its key is not in %s; remove the certificate and enroll again", d.certPath(), d.keyPath())}
}

// promoteNextKey completes a renewal that was interrupted after the certificate was replaced. Only writers may call it.
func (d stateDir) promoteNextKey() error {
	next, err := readKey(d.nextKeyPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	leaf, err := readCertificate(d.certPath())
	if err != nil {
		return err
	}
	if !samePublicKey(next.Public(), leaf.PublicKey) {
		return nil // interrupted earlier: the key has no certificate yet
	}
	return renameFile(d.nextKeyPath(), d.keyPath())
}

// ensureKey returns the key at path, creating it durably if there is none. A key that survived a crash is used again,
// so that a token bound to it stays valid.
func (d stateDir) ensureKey(path string) (crypto.Signer, error) {
	key, err := readKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	key, err = newNodeKey()
	if err != nil {
		return nil, err
	}
	data, err := encodeKeyPEM(key)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}
	if err := writeFile(path, data, 0o600); err != nil {
		return nil, err
	}
	return key, nil
}

// ensureUsableKey returns the key at path for a node that enrolls, creating it if needed. A file that holds no key any
// more, as after a power failure, is set aside, since no certificate will need it.
func (d stateDir) ensureUsableKey(path string) (crypto.Signer, error) {
	key, err := d.ensureKey(path)
	if !errors.Is(err, ErrUnusable) {
		return key, err
	}
	if err := renameFile(path, path+".bad"); err != nil {
		return nil, err
	}
	return d.ensureKey(path)
}

// writeIssued stores the result of an enrolment. The certificate comes last, because it marks the node as enrolled.
// An expired one is removed first: a crash must not leave it beside another authority, which only an operator could
// resolve.
func (d stateDir) writeIssued(cert, ca *x509.Certificate) error {
	if err := os.Remove(d.certPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := writeFile(d.caCertPath(), encodeCertificatePEM(ca.Raw), 0o644); err != nil {
		return err
	}
	return writeFile(d.certPath(), encodeCertificatePEM(cert.Raw), 0o644)
}

// writeRenewed replaces the node's certificate with cert, then renames its key, node.key.next, to node.key.
func (d stateDir) writeRenewed(cert *x509.Certificate) error {
	if err := writeFile(d.certPath(), encodeCertificatePEM(cert.Raw), 0o644); err != nil {
		return err
	}
	return renameFile(d.nextKeyPath(), d.keyPath())
}
