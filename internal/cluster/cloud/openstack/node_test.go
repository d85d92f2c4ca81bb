package openstack_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// Its cloud has config drives, and no metadata service.
func TestANodeFindsItsClusterAndItsSeeds(t *testing.T) {
	w := cloudtest.Small()
	srv := httptest.NewServer(fake(w, false))
	defer srv.Close()
	env := map[string]string{ // v1.35.1:nodeup/pkg/model/protokube.go:263
		"OS_AUTH_URL": srv.URL + "/identity/v3", "OS_REGION_NAME": "RegionTwo", "OS_USERNAME": "kops", "OS_PASSWORD": cloudtest.Secret,
		"OS_PROJECT_NAME": "atlas", "OS_PROJECT_DOMAIN_ID": "default",
	}
	c := openstack.FromEnv("", func(k string) string { return env[k] })
	c.Metadata = srv.URL
	c.CloudInit = fstest.MapFS{"data/instance-id": {Data: []byte("u-1\n")}, "instance/user-data.txt": {Data: []byte(w.Machines[1].UserData)}}
	self, err := openstack.Self(t.Context(), c)
	if err != nil || self.Name != "u-1" {
		t.Fatalf("%+v, %v", self, err)
	}
	c.Cluster = self.Cluster
	p, err := openstack.New(c)
	cloudtest.FindsSeeds(t, p, err)
}

func TestAServerThatMovesIsStillASeed(t *testing.T) {
	for _, status := range []string{"MIGRATING", "RESIZE"} {
		api := fake(cloudtest.Small(), false)
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { api.ServeHTTP(withStatus{w, status}, r) }))
		p, err := openstack.New(config(srv.URL))
		cloudtest.FindsSeeds(t, p, err)
		srv.Close()
	}
}

// withStatus gives active servers another status.
type withStatus struct {
	http.ResponseWriter
	status string
}

func (w withStatus) Write(p []byte) (int, error) {
	_, err := w.ResponseWriter.Write([]byte(strings.ReplaceAll(string(p), "ACTIVE", w.status)))
	return len(p), err
}

// Nodes also get the operator's OS_PROJECT_ID; kOps then requests no scope (v1.36.2:util/pkg/vfs/swiftfs.go,
// GetCredential).
func TestAnApplicationCredentialAsksForNoProject(t *testing.T) {
	env := map[string]string{"OS_APPLICATION_CREDENTIAL_ID": "1", "OS_APPLICATION_CREDENTIAL_SECRET": cloudtest.Secret, "OS_PROJECT_ID": "7"}
	c := openstack.FromEnv("", func(k string) string { return env[k] })
	if scope, err := c.Auth.ToTokenV3ScopeMap(); err != nil || len(scope) > 0 {
		t.Errorf("asks for %v, %v", scope, err)
	}
}
