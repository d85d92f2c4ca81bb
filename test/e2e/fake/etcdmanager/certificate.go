//go:build linux

package etcdmanager

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
)

const (
	clientsCA         = "/etc/kubernetes/pki/etcd-manager/etcd-clients-ca"
	serverCertificate = "/tmp/server.pem"
)

// issueServerCertificate writes a certificate and key that the node's API server trusts.
func issueServerCertificate(file string) error {
	ca, err := tls.LoadX509KeyPair(clientsCA+".crt", clientsCA+".key")
	if err != nil {
		return err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: ca.Leaf.NotBefore, NotAfter: ca.Leaf.NotAfter,
	}, ca.Leaf, key.Public(), ca.PrivateKey)
	encodedKey, keyErr := x509.MarshalECPrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return err
	}
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: encodedKey})...)
	return os.WriteFile(file, both, 0o600)
}
