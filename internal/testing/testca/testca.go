// Package testca creates certificates for tests with TLS servers. They are valid for a day.
package testca

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The files that Write creates.
const (
	CA   = "ca.crt"
	Cert = "api.crt"
	Key  = "api.key"
)

// Authority signs certificates.
type Authority struct {
	Cert *x509.Certificate
	Key  crypto.Signer
	// Ahead is how wrong the clock is by which it issues for servers.
	Ahead time.Duration
}

// Write writes a new CA's certificate, and a certificate and key for a server name, into dir.
func Write(t testing.TB, dir, serverName string) {
	t.Helper()
	New(t).Write(t, dir, serverName)
}

// New returns a new authority.
func New(t testing.TB) *Authority {
	t.Helper()
	key := newKey(t)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "test"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	return &Authority{Cert: sign(t, ca, ca, &key.PublicKey, key), Key: key}
}

// PEM returns the authority's certificate.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Cert.Raw})
}

// Issue returns a certificate for servers of the given names or addresses.
func (a *Authority) Issue(t testing.TB, serverNames ...string) tls.Certificate {
	t.Helper()
	key := newKey(t)
	server := &x509.Certificate{NotBefore: time.Now().Add(a.Ahead - time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range serverNames {
		if ip := net.ParseIP(name); ip != nil {
			server.IPAddresses = append(server.IPAddresses, ip)
		} else {
			server.DNSNames = append(server.DNSNames, name)
		}
	}
	return tls.Certificate{Certificate: [][]byte{sign(t, server, a.Cert, &key.PublicKey, a.Key).Raw}, PrivateKey: key}
}

// Client returns a certificate for a user of Kubernetes in a group.
func (a *Authority) Client(t testing.TB, user, group string) tls.Certificate {
	t.Helper()
	return a.ClientUntil(t, user, group, time.Time{})
}

// ClientUntil is Client with an expiry; zero is the default.
func (a *Authority) ClientUntil(t testing.TB, user, group string, expires time.Time) tls.Certificate {
	t.Helper()
	key := newKey(t)
	client := &x509.Certificate{NotAfter: expires, Subject: pkix.Name{CommonName: user, Organization: []string{group}}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	return tls.Certificate{Certificate: [][]byte{sign(t, client, a.Cert, &key.PublicKey, a.Key).Raw}, PrivateKey: key}
}

// Encode returns a certificate of this package and its key as PEM.
func Encode(t testing.TB, c tls.Certificate) (cert, key []byte) {
	t.Helper()
	der, err := x509.MarshalECPrivateKey(c.PrivateKey.(*ecdsa.PrivateKey))
	must(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
}

// Write writes the authority's certificate, and a certificate and key for server names, into dir.
func (a *Authority) Write(t testing.TB, dir string, serverNames ...string) {
	t.Helper()
	cert, key := Encode(t, a.Issue(t, serverNames...))
	for name, data := range map[string][]byte{CA: a.PEM(), Cert: cert, Key: key} {
		must(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	return key
}

func sign(t testing.TB, template, parent *x509.Certificate, pub *ecdsa.PublicKey, key crypto.Signer) *x509.Certificate {
	t.Helper()
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	template.NotBefore, template.NotAfter = cmp.Or(template.NotBefore, time.Now().Add(-time.Hour)), cmp.Or(template.NotAfter, time.Now().Add(24*time.Hour))
	der, err := x509.CreateCertificate(rand.Reader, template, parent, pub, key)
	must(t, err)
	cert, err := x509.ParseCertificate(der)
	must(t, err)
	return cert
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
