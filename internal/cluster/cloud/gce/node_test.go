package gce_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud/gce"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// It has no key and no variable: token and project come from the metadata service.
func TestANodeFindsItsClusterAndItsSeeds(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/", fake(cloudtest.Small()))
	for path, answer := range map[string]string{
		"project/project-id":                      "atlas-project",
		"instance/attributes/cluster-name":        cloudtest.Name,
		"instance/name":                           "cp-1",
		"instance/network-interfaces/0/ip":        "172.20.0.3",
		"instance/service-accounts/default/token": `{"access_token": "` + cloudtest.Secret + `", "expires_in": 3600, "token_type": "Bearer"}`,
	} {
		mux.HandleFunc("/computeMetadata/v1/"+path, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, answer) })
	}
	srv := httptest.NewServer(mux)
	defer srv.Close()
	t.Setenv("GCE_METADATA_HOST", srv.Listener.Addr().String()) // Google's library then asks no other
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
	c := gce.FromEnv("", func(string) string { return "" })
	c.Metadata, c.Compute = srv.URL+"/computeMetadata/v1", srv.URL+"/compute/v1"
	self, err := gce.Self(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	c.Cluster = self.Cluster
	p, err := gce.New(c)
	cloudtest.FindsSeeds(t, p, err)
}
