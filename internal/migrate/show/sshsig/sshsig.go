// Package sshsig signs files and verifies signatures in OpenSSH's format, so that a report can be verified with ssh-keygen
// alone:
//
//	ssh-keygen -Y verify -f ALLOWED_SIGNERS -I WHO -n muster-report -s FILE.sig < FILE
//
// It adds to github.com/hiddeco/sshsig the messages for operators, and a stricter choice of keys: it refuses certificates, and RSA
// below 2048 bits. To sign with an agent or a hardware key, use ssh-keygen -Y sign, whose signatures Verify accepts as well.
package sshsig

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hiddeco/sshsig"
	"github.com/hiddeco/sshsig/allowedsigners"
	"golang.org/x/crypto/ssh"

	"github.com/muster-dev/muster/internal/humanize"
)

var (
	// ErrBad says that a signature is not of this message, or not by a trusted key.
	ErrBad = errors.New("bad signature")
	// ErrUnreadable says that the input is not a signature or key at all.
	ErrUnreadable = errors.New("unreadable")
)

// Sign signs a message for a namespace, with a key from [ReadKey]. It returns an armored signature.
func Sign(key ssh.Signer, namespace string, message []byte) ([]byte, error) {
	sig, err := sshsig.Sign(bytes.NewReader(message), key, sshsig.HashSHA512, namespace)
	if err != nil {
		return nil, fmt.Errorf("sign with %s: %w", ssh.FingerprintSHA256(key.PublicKey()), err)
	}

	return sshsig.Armor(sig), nil
}

// Verify checks an armored signature of a message in a namespace and returns the key that made it. The caller decides
// whether that key is trusted. The error wraps ErrBad, or ErrUnreadable if the input is not a signature.
func Verify(namespace string, message, armored []byte) (ssh.PublicKey, error) {
	sig, err := sshsig.Unarmor(armored)
	if err != nil {
		return nil, fmt.Errorf("%w: not an OpenSSH signature: %w", ErrUnreadable, err)
	}

	err = sshsig.Verify(bytes.NewReader(message), sig, sig.PublicKey, sig.HashAlgorithm, namespace)
	switch {
	case errors.Is(err, sshsig.ErrNamespaceMismatch):
		return nil, fmt.Errorf("%w: its namespace is %q, not %q", ErrBad, humanize.Short(sig.Namespace), namespace)
	case err != nil:
		return nil, fmt.Errorf("%w: the file has changed, or the signature is of another file", ErrBad)
	}

	if err := checkStrength(sig.PublicKey); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBad, err)
	}

	return sig.PublicKey, nil
}

// Signers are the keys of an allowed-signers file; see ssh-keygen(1).
type Signers allowedsigners.List

// ReadSigners reads an allowed-signers file.
func ReadSigners(data []byte) (Signers, error) {
	all, err := allowedsigners.ParseAll(bytes.NewReader(data), nil)
	if first, ok := errors.AsType[*allowedsigners.ParseError](err); ok {
		return nil, fmt.Errorf("%w: %w; want PRINCIPALS [OPTIONS] KEYTYPE KEY", ErrUnreadable, first)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%w: the file lists no signers", ErrUnreadable)
	}

	return Signers(all), err
}

// FindPrincipals returns the principals of a key if it may sign in a namespace at the given time.
func (all Signers) FindPrincipals(key ssh.PublicKey, namespace string, at time.Time) (who string, ok bool) {
	for _, entry := range all {
		for _, principal := range entry.Principals {
			if _, err := (allowedsigners.List{entry}).Authorize(key, principal, namespace, at); err == nil {
				return strings.Join(entry.Principals, ","), true
			}
		}
	}

	return "", false
}
