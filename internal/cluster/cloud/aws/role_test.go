package aws

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestTheRoleThatKopsAssumesIsAssumed(t *testing.T) {
	const allowed = "arn:aws:iam::123456789012:role/kops"
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("RoleArn") != allowed {
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
			return
		}
		fmt.Fprint(w, "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ASSUMED</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"+
			"<SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>")
	}))
	defer sts.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "OWN")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	open := func(role string) *Provider {
		t.Setenv(awslogin.RoleVariable, role)
		p, err := New(t.Context(), Config{Cluster: "a.k8s.local", Region: "us-east-1", Endpoint: sts.URL})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	if c, err := open(allowed).credentials.Retrieve(t.Context()); err != nil || c.AccessKeyID != "ASSUMED" {
		t.Errorf("got key %q, %v", c.AccessKeyID, err)
	}
	if err := open(allowed + "-other").authenticate(t.Context()); !errors.Is(err, cloud.ErrNoCredentials) || !strings.Contains(err.Error(), awslogin.RoleVariable) {
		t.Errorf("got %v; want a refusal that names the variable", err)
	}
}
