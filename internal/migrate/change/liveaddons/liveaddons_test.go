package liveaddons

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
)

// test/cluster asks the real API server.
const (
	manifest = `{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: kube-system}, data: {key: one}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: b, namespace: kube-system}, data: {key: one}}`
	configMaps = "/api/v1/namespaces/kube-system/configmaps"
)

// A fakeAPI has an add-on with two ConfigMaps, of which the first is edited.
type fakeAPI struct {
	failures map[string]int // the status of a GET, by path
	refusal  error          // of each dry run
	dryRuns  int
}

func (f *fakeAPI) Get(_ context.Context, path string, _ url.Values, _ int64, answer any) error {
	body := map[string]string{
		"/api/v1":                        `{"resources": [{"name": "configmaps", "kind": "ConfigMap", "namespaced": true}]}`,
		"/api/v1/namespaces/kube-system": `{"metadata": {"annotations": {"addons.k8s.io/dns": "{\"manifestHash\": \"` + hash + `\"}"}}}`,
		configMaps + "/a":                `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "kube-system"}, "data": {"key": "two"}}`,
		configMaps + "/b":                `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b", "namespace": "kube-system"}, "data": {"key": "one"}}`,
	}[path]

	switch {
	case f.failures[path] != 0:
		return &apierrors.StatusError{ErrStatus: metav1.Status{Code: int32(f.failures[path])}}
	case body == "":
		return &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusNotFound}}
	}
	return json.Unmarshal([]byte(body), answer)
}

func (f *fakeAPI) Try(context.Context, kube.DryRun, int64, any) error {
	f.dryRuns++
	return f.refusal
}

var hash = fmt.Sprintf("%x", sha256.Sum256([]byte(manifest)))

func read(t *testing.T, api API) ([]addondiff.Addon, error) {
	st := new(mem.Store)
	channel := "spec: {addons: [{name: dns, manifest: dns.yaml, manifestHash: " + hash + "}]}"
	for name, text := range map[string]string{"bootstrap-channel.yaml": channel, "dns.yaml": manifest} {
		if _, err := st.Put(t.Context(), "lyra.k8s.local/addons/"+name, []byte(text), ""); err != nil {
			t.Fatal(err)
		}
	}
	return Read(t.Context(), api, st, "lyra.k8s.local")
}

func TestAFailureOfTheServerIsNoMissingObject(t *testing.T) {
	for _, path := range []string{"/api/v1/namespaces/kube-system", "/api/v1", "/api/v1/configmaps", configMaps + "/b"} {
		all, err := read(t, &fakeAPI{failures: map[string]int{path: http.StatusInternalServerError}})
		if err == nil || kube.IsDenied(err) || len(all) > 0 {
			t.Errorf("%s: got %d add-ons, and the error %v", path, len(all), err)
		}
	}
}

func TestTheObjectsThatMayBeReadAreCompared(t *testing.T) {
	all, err := read(t, &fakeAPI{failures: map[string]int{"/api/v1/configmaps": http.StatusForbidden, configMaps + "/b": http.StatusForbidden}})
	if !kube.IsDenied(err) || LacksOnlyOwnObjects(err) || len(all) != 1 {
		t.Fatalf("got %d add-ons, and the error %v", len(all), err)
	}

	lost := all[0].Lost(addondiff.Manifest{Objects: all[0].Objects}, nil)
	if len(lost) != 1 || lost[0].Object.Name != "a" {
		t.Errorf("got %+v; want the edit of a, and nothing about b", lost)
	}
}

// The messages are those of k8s.io/apiserver v0.34.3, and of k8s.io/kubernetes/pkg/registry/rbac.
func TestOnlyAnAnswerAboutTheObjectIsARefusal(t *testing.T) {
	for _, c := range []struct {
		code                int
		message             string
		isRefusal, byPolicy bool
	}{
		{422, `ConfigMap "a" is invalid: data: Forbidden: field is immutable when ` + "`immutable`" + ` is set`, true, false},
		{400, `admission webhook "policy.example.com" denied the request: no`, true, true},
		{422, `configmaps "a" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no`, true, true},
		{400, `admission webhook "policy.example.com" does not support dry run`, false, false},
		{500, `Internal error occurred: failed calling webhook "policy.example.com"`, false, false},
		{403, `clusterroles "a" is forbidden: user "u" is attempting to grant RBAC permissions not currently held`, false, false},
		{403, `configmaps "a" is forbidden: User "u" cannot patch resource "configmaps" in API group ""`, false, false},
		{404, `namespaces "kube-system" not found`, false, false},
	} {
		api := &fakeAPI{refusal: &apierrors.StatusError{ErrStatus: metav1.Status{Code: int32(c.code), Message: c.message}}}
		all, err := read(t, api)
		if err != nil {
			t.Fatal(err)
		}

		tester := NewTester(api)
		got := tester.Outcome(t.Context(), all[0], all[0].Objects[0])
		if (got.Refusal != nil) != c.isRefusal || c.isRefusal && got.Refusal.ByPolicy != c.byPolicy || !c.isRefusal && got.Object == nil {
			t.Errorf("%s: got %+v", c.message, got)
		}
		if kinds := tester.DeniedKinds(); (len(kinds) > 0) != (c.code == http.StatusForbidden) {
			t.Errorf("%s: the denied kinds are %q", c.message, kinds)
		}

		tester.Outcome(t.Context(), all[0], all[0].Objects[0])
		if api.dryRuns != 1 {
			t.Errorf("%s: %d dry runs for one object and manifest", c.message, api.dryRuns)
		}
	}
}

func TestOnlyTheObjectsOfTheOperatorsOwnAddonNeedNotBeRead(t *testing.T) {
	for addon, want := range map[string]bool{"cluster-addons.kops.k8s.io": true, "coredns.addons.k8s.io": false} {
		var r reader
		r.addDenial(addon, "ServiceMonitor", &apierrors.StatusError{ErrStatus: metav1.Status{Code: http.StatusForbidden}})

		if got := LacksOnlyOwnObjects(r.denial(nil)); got != want {
			t.Errorf("%s: got %t, want %t", addon, got, want)
		}
	}
}
