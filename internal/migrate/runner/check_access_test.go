package runner

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestTheAPIServerSaysWhatTheKubeconfigIsDenied(t *testing.T) {
	api, kubeconfig := kubetest.New(), filepath.Join(t.TempDir(), "kubeconfig")
	const text = "current-context: a\ncontexts: [{name: a, context: {cluster: a}}]\nclusters: [{name: a, cluster: {server: 'http://api.invalid'}}]\n"
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	r := Runner{apiWorks: true, api: kube.Config{Kubeconfig: kubeconfig, Transport: api}}
	for request, want := range map[string][]string{"create pods/eviction": {"evict pods"}, "patch nodes": {"patch nodes"}, "delete secrets": nil} {
		api.DenyInReviews(request)
		if got, err := r.deniedAccess(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("without %s: got %q, %v; want %q", request, got, err, want)
		}
	}
	api.Break(true)
	if got, err := r.deniedAccess(t.Context()); err == nil || len(got) > 0 {
		t.Errorf("an API server that does not answer: got %q, %v; want only an error", got, err)
	}
}
