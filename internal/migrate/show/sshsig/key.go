package sshsig

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"golang.org/x/crypto/ssh"
)

// ErrEncrypted says that a private key has a passphrase.
var ErrEncrypted = errors.New("the key has a passphrase")

// ReadKey reads a private key in PEM: OpenSSH's format, PKCS #8, PKCS #1 or SEC 1. The error never contains part of it.
func ReadKey(data []byte) (ssh.Signer, error) {
	signer, err := ssh.ParsePrivateKey(data)
	if _, ok := errors.AsType[*ssh.PassphraseMissingError](err); ok {
		return nil, ErrEncrypted
	}
	if block, _ := pem.Decode(data); block != nil && block.Type == "ENCRYPTED PRIVATE KEY" {
		return nil, ErrEncrypted
	}
	if err != nil {
		return nil, fmt.Errorf("%w: not a private key; want Ed25519, ECDSA or RSA, in OpenSSH or PEM format", ErrUnreadable)
	}
	if err := checkStrength(signer.PublicKey()); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return signer, nil
}

// minRSA is the length of the shortest RSA key, in bits.
const minRSA = 2048

func checkStrength(key ssh.PublicKey) error {
	switch t := key.Type(); t {
	case ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521, ssh.KeyAlgoSKED25519, ssh.KeyAlgoSKECDSA256:
		return nil
	case ssh.KeyAlgoRSA:
		if public, ok := key.(ssh.CryptoPublicKey).CryptoPublicKey().(*rsa.PublicKey); ok && public.N.BitLen() >= minRSA {
			return nil
		}
		return fmt.Errorf("an RSA key of fewer than %d bits is too weak; use Ed25519, ECDSA or a longer RSA key", minRSA)
	default:
		return fmt.Errorf("keys of type %s are not supported; want Ed25519, ECDSA or RSA", t)
	}
}

// ReadPublicKey reads a public key: a line in ssh-keygen's format, or PEM.
func ReadPublicKey(data []byte) (ssh.PublicKey, error) {
	if block, _ := pem.Decode(data); block != nil {
		if public, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
			if key, err := ssh.NewPublicKey(public); err == nil {
				return key, nil
			}
		}
		return nil, fmt.Errorf("%w: %s is not a public key", ErrUnreadable, block.Type)
	}
	key, _, _, rest, err := ssh.ParseAuthorizedKey(data)
	if err != nil {
		return nil, fmt.Errorf("%w: not a public key in OpenSSH or PEM format", ErrUnreadable)
	}
	if len(bytes.TrimSpace(rest)) > 0 {
		return nil, fmt.Errorf("%w: more than one key; to trust several keys, use --allowed-signers", ErrUnreadable)
	}
	return key, nil
}

// KeysEqual reports whether two keys are equal.
func KeysEqual(a, b ssh.PublicKey) bool { return bytes.Equal(a.Marshal(), b.Marshal()) }
