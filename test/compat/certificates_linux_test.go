package compat

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

// checkCertificates loads the certificates and keys as they were released, which a daemon can do only until they expire.
func checkCertificates(w *workdir) {
	nodes := map[string]identity.Identity{
		"init/nodes/cp-1": {Cluster: "home.example", Role: identity.ControlPlane, Node: "cp-1"},
		"init/nodes/cp-2": {Cluster: "home.example", Role: identity.ControlPlane, Node: "cp-2"},
		"control-plane":   {Cluster: "atlas.k8s.local", Role: identity.ControlPlane, Node: "control-plane-eu-central-1a"},
		"worker":          {Cluster: "atlas.k8s.local", Role: identity.Worker, Node: "nodes-general-2-g2"},
	}
	w.atReleaseTime(func(t *testing.T) {
		if _, err := enrol.LoadCA(w.path("init/ca.crt"), w.path("init/ca.key"), "home.example"); err != nil {
			t.Error(err)
		}
		for dir, id := range nodes {
			if _, err := enrol.LoadCredentials(w.path(dir), id, nil); err != nil {
				t.Error(err)
			}
		}
	})
}

// A revoked agent reports that only after ten seconds, so this asks the control plane's ledger.
func checkRevocation(w *workdir) {
	ledger := &enrol.Ledger{Path: w.path("nodes/control-plane/certificates.json")}
	for dir, want := range map[string]error{"worker": nil, "worker-revoked": enrol.ErrRevoked} {
		certificate := w.certificate("nodes/" + dir + "/state/node.crt")
		id, err := identity.FromCertificate(certificate)
		w.must(err)
		if err := ledger.Check(id, certificate); !errors.Is(err, want) {
			w.Errorf("%s: %v, want %v", dir, err, want)
		}
	}
}

// caKey returns the key of the CA in a directory. The lab's is not among the released files, and gets a new one.
func (w *workdir) caKey(dir string) crypto.Signer {
	w.Helper()
	pair, err := tls.LoadX509KeyPair(w.path(dir+"/ca.crt"), w.path(dir+"/ca.key"))
	if os.IsNotExist(err) {
		pair.PrivateKey, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	w.must(err)
	return pair.PrivateKey.(crypto.Signer)
}

// reissue signs a node's ca.crt and node.crt again, valid from now on, so that a test of a daemon does not depend on the date.
// The node's key and all other fields stay. It returns the CA's pin before and after.
func (w *workdir) reissue(dir string, caKey crypto.Signer) (before, after string) {
	w.Helper()
	ca := w.certificate(filepath.Join(dir, "ca.crt"))
	before, ca.PublicKey = enrol.PinOf(ca).String(), caKey.Public()
	sign := func(file string, c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(c.NotAfter.Sub(c.NotBefore))
		c.ExtraExtensions = c.Extensions
		der, err := x509.CreateCertificate(rand.Reader, c, ca, c.PublicKey, caKey)
		w.must(err)
		w.write(filepath.Join(dir, file), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	}
	sign("ca.crt", ca)
	sign("node.crt", w.certificate(filepath.Join(dir, "node.crt")))
	return before, enrol.PinOf(w.certificate(filepath.Join(dir, "ca.crt"))).String()
}

func (w *workdir) certificate(file string) *x509.Certificate {
	w.Helper()
	block, _ := pem.Decode([]byte(w.read(file)))
	if block == nil {
		w.Fatalf("%s is not PEM", file)
	}
	c, err := x509.ParseCertificate(block.Bytes)
	w.must(err)
	return c
}
