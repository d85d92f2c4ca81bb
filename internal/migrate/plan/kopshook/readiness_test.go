package kopshook

import (
	"testing"

	"github.com/muster-dev/muster/internal/testing/configtest"
)

// kOps disables anonymous access, so /readyz returns 401 whether a server is ready or not.
func TestReadinessIsAskedWithTheKubeletsCertificate(t *testing.T) {
	files, _ := installed(t, testConfig)
	cfg, err := configtest.Load(t, "node: i-1\n"+files[configPath])
	if err != nil {
		t.Fatal(err)
	}
	const want = "/var/lib/kubelet/kubeconfig"
	if api := cfg.Services[0]; api.Certificate != want || api.Key != want {
		t.Errorf("%s is asked with %q and %q, want %q", api.Name, api.Certificate, api.Key, want)
	}
}
