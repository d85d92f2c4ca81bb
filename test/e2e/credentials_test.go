//go:build linux

package e2e

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/client-go/rest"
)

// rememberCredentials returns a check that the kubeconfig and a service account token from before the migration still work, and that
// new tokens have the same issuer.
func (c *cluster) rememberCredentials() (check func()) {
	kubeconfig, err := os.ReadFile(scratch("home", ".kube", "config"))
	c.must(err)
	old := c.newToken()
	return func() {
		c.run(c.newKops(), "validate", "cluster", "--wait=5m", "--kubeconfig="+c.writeFile("old-kubeconfig", kubeconfig))
		review := authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: old}}
		c.post("apis/authentication.k8s.io/v1/tokenreviews", &review)
		if !review.Status.Authenticated {
			c.Errorf("a service account token from before the migration is refused: %s", review.Status.Error)
		}
		if before, after := c.issuerOf(old), c.issuerOf(c.newToken()); before != after || before == "" {
			c.Errorf("the service account issuer was %q, and is %q", before, after)
		}
	}
}

func (c *cluster) newToken() string {
	request := authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(24 * 60 * 60))}}
	c.post("api/v1/namespaces/default/serviceaccounts/default/token", &request)
	return request.Status.Token
}

func (c *cluster) issuerOf(token string) string {
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	c.must(err)
	var claims struct{ Iss string }
	c.must(json.Unmarshal(payload, &claims))
	return claims.Iss
}

// post creates an object, and replaces it by the API server's answer.
func (c *cluster) post(path string, object any) {
	client, err := rest.HTTPClientFor(c.api)
	c.must(err)
	body, err := json.Marshal(object)
	c.must(err)
	request, err := http.NewRequestWithContext(c.Context(), http.MethodPost, c.api.Host+"/"+path, bytes.NewReader(body))
	c.must(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	c.must(err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		c.Fatalf("POST %s: %s", path, response.Status)
	}
	c.must(json.NewDecoder(response.Body).Decode(object))
}
