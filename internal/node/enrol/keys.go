package enrol

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"github.com/muster-dev/muster/internal/disk/secretfile"
)

const (
	pemCertificate = "CERTIFICATE"
	pemRequest     = "CERTIFICATE REQUEST"
	pemPrivateKey  = "PRIVATE KEY"
)

// newNodeKey returns a new private key of a node. Ed25519, because every record in a gossip packet carries a
// certificate: key and signature together are some 60 bytes smaller than P-256's.
func newNodeKey() (crypto.Signer, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	return key, err
}

// checkPublicKey accepts the key types that a node may have. Call it before verifying any signature: with RSA, an
// untrusted client could choose the cost of the verification.
func checkPublicKey(pub crypto.PublicKey) error {
	switch k := pub.(type) {
	case ed25519.PublicKey:
		return nil
	case *ecdsa.PublicKey:
		if k.Curve == elliptic.P256() {
			return nil
		}
		return fmt.Errorf("key on curve %s; use Ed25519 or ECDSA P-256", k.Curve.Params().Name)
	}
	return fmt.Errorf("key of type %T; use Ed25519 or ECDSA P-256", pub)
}

// keyHash identifies a public key: SHA-256 of its SubjectPublicKeyInfo.
func keyHash(pub crypto.PublicKey) ([sha256.Size]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(pub)
	if err != nil {
		return [sha256.Size]byte{}, err
	}
	return sha256.Sum256(der), nil
}

func samePublicKey(a, b crypto.PublicKey) bool {
	k, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.Equal(b)
}

func encodeKeyPEM(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemPrivateKey, Bytes: der}), nil
}

// readKey reads a private key from a file that only its owner may read. Its errors never quote the file.
func readKey(path string) (crypto.Signer, error) {
	data, err := secretfile.Read(path, maxSecretFile)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(data)
	if block == nil || block.Type != pemPrivateKey {
		return nil, unusableError{fmt.Errorf("%s: no PEM block %q", path, pemPrivateKey)}
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, unusableError{fmt.Errorf("%s: not a PKCS #8 private key", path)}
	}
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("%s: key of type %T cannot sign", path, parsed)
	}
	if err := checkPublicKey(key.Public()); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

func encodeCertificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: der})
}

// parseCertificate reads exactly one certificate in PEM.
func parseCertificate(data []byte) (*x509.Certificate, error) {
	block, rest := pem.Decode(data)
	if block == nil || block.Type != pemCertificate {
		return nil, fmt.Errorf("no PEM block %q", pemCertificate)
	}
	if again, _ := pem.Decode(rest); again != nil {
		return nil, errors.New("more than one PEM block; want one certificate")
	}
	return x509.ParseCertificate(block.Bytes)
}

func readCertificate(path string) (*x509.Certificate, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	cert, err := parseCertificate(data)
	if err != nil {
		return nil, unusableError{fmt.Errorf("%s: %w", path, err)}
	}
	return cert, nil
}
