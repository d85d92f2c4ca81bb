package enrol

import (
	"context"
	"crypto"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/node/identity"
)

// Renew issues the next certificate of the node that holds the authority's key. It implements [Renewer].
func (ca *CA) Renew(_ context.Context, c *Credentials, key crypto.Signer) (*Issued, error) {
	cert, err := ca.reissueCertificate(c.Current().Leaf, key, c.id)
	if err != nil {
		return nil, fmt.Errorf("renew %s: %w", c.id, err)
	}
	return &Issued{Certificate: cert, CA: ca.Certificate}, nil
}

// ReissueExpired replaces the expired certificate in dir by one for the same key, with the same identity and server names. A
// control-plane node that was off for a year comes back by itself that way, if it holds the authority's key.
func (ca *CA) ReissueExpired(dir string, id identity.Identity) error {
	state := stateDir(dir)
	pair, err := state.readKeyPair()
	if err != nil {
		return fmt.Errorf("readmit %s: %w", id, err)
	}
	// Only a certificate that this CA issued for this node is reissued.
	was, err := ca.Verifier().Verify(pair.Leaf, pair.Leaf.NotAfter)
	if err != nil {
		return fmt.Errorf("readmit %s: %w", id, err)
	}
	if was != id {
		return fmt.Errorf("readmit %s: %s belongs to %s", id, state.certPath(), was)
	}
	key, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return fmt.Errorf("readmit %s: its key cannot sign", id)
	}
	cert, err := ca.reissueCertificate(pair.Leaf, key, id)
	if err != nil {
		return fmt.Errorf("readmit %s: %w", id, err)
	}
	return writeFile(state.certPath(), encodeCertificatePEM(cert.Raw), 0o644)
}

// reissueCertificate issues a certificate for key and id; a control-plane node's keeps the server names of old.
func (ca *CA) reissueCertificate(old *x509.Certificate, key crypto.Signer, id identity.Identity) (*x509.Certificate, error) {
	var o IssueOptions
	if id.Role == identity.ControlPlane {
		o = serverNames(old)
	}
	o.Now = time.Now()
	der, err := ca.Issue(key.Public(), id, o)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}
