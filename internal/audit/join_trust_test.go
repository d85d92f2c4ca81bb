package audit

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
	"time"
)

// issue returns a server's certificate that is valid for a day, and its new CA as PEM.
func issue(t *testing.T, from time.Time) (leaf *x509.Certificate, ca string) {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	root := &x509.Certificate{Subject: pkix.Name{CommonName: "kubernetes-ca"}, IsCA: true, BasicConstraintsValid: true, NotAfter: from.AddDate(10, 0, 0)}
	sign := func(c *x509.Certificate) []byte {
		der, err := x509.CreateCertificate(rand.Reader, c, root, public, key)
		if err != nil {
			t.Fatal(err)
		}
		return der
	}
	if leaf, err = x509.ParseCertificate(sign(&x509.Certificate{NotBefore: from, NotAfter: from.AddDate(0, 0, 1)})); err != nil {
		t.Fatal(err)
	}
	return leaf, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: sign(root)}))
}

func TestAServedCertificateIsJudgedAsANodeWould(t *testing.T) {
	now := healthy().Now
	leaf, ca := issue(t, now)
	_, other := issue(t, now)
	for _, tt := range []struct {
		name, ca string
		later    time.Duration
		want     State
		wantText string
	}{
		{"valid", ca, time.Hour, Satisfied, "is valid for"},
		{"while the CA is rotated", other + ca, time.Hour, Satisfied, "is valid for"},
		{"expired", ca, 25 * time.Hour, Broken, "expired at 2026-12-02T12:00:00Z"},
		{"issued by a clock that is ahead", ca, -time.Hour, Broken, "check the clocks"},
		{"of another CA", other, time.Hour, Broken, "not signed by a valid CA"},
	} {
		in := healthy()
		in.Now, nodes(&in).Template.Boot.CA = now.Add(tt.later), tt.ca
		in.Probes.Leaves = map[string]*x509.Certificate{lbAddr.String() + ":3988": leaf}
		if got := groupNamed(t, Run(in, nil), workers).Link(LinkCertificate); got.State != tt.want || !strings.Contains(got.Detail, tt.wantText) {
			t.Errorf("%s: %+v; want %s, %q", tt.name, got, tt.want, tt.wantText)
		}
	}
}
