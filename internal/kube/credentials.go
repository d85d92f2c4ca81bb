package kube

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"strings"
	"time"

	"k8s.io/client-go/rest"
)

// Authorities returns the certificates that the client verifies the API server by; none if it uses the system's, or does not
// verify.
func (c *Client) Authorities() []*x509.Certificate {
	config := rest.CopyConfig(c.Rest)
	if config.Insecure || rest.LoadTLSFiles(config) != nil {
		return nil
	}
	return ParseCertificates(config.CAData)
}

// Expiry returns when the client certificate or the token of the kubeconfig expires. It is zero if that is unknown, and for
// credentials that client-go renews: those of an exec plugin, an auth provider or a token file.
func (c *Client) Expiry() time.Time {
	config := rest.CopyConfig(c.Rest)
	if config.ExecProvider != nil || config.AuthProvider != nil || config.BearerTokenFile != "" || rest.LoadTLSFiles(config) != nil {
		return time.Time{}
	}
	expires := tokenExpiry(config.BearerToken)
	if config.BearerToken != "" && expires.IsZero() {
		return time.Time{}
	}
	// The API server accepts a request if either is valid.
	if chain := ParseCertificates(config.CertData); len(chain) > 0 && chain[0].NotAfter.After(expires) {
		return chain[0].NotAfter
	}
	return expires
}

// tokenExpiry returns the claim exp of a JSON Web Token (RFC 7519, 4.1.4); zero for any other token.
func tokenExpiry(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	var claims struct {
		Exp float64 `json:"exp"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Exp), 0)
}

// ParseCertificates returns the certificates of a PEM bundle, and skips everything else in it.
func ParseCertificates(bundle []byte) (all []*x509.Certificate) {
	for block, more := pem.Decode(bundle); block != nil; block, more = pem.Decode(more) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}
