package gce_test

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// The scopes of each call are in Google's discovery documents: compute.instances.aggregatedList and all others of Compute,
// cloudresourcemanager.projects.getIamPolicy, storage.buckets.getIamPolicy.
func TestTheTokenIsForAScopeThatEveryCallAccepts(t *testing.T) {
	const auth = "https://www.googleapis.com/auth/"
	accepted := map[string][]string{
		"compute": {auth + "cloud-platform", auth + "compute", auth + "compute.readonly"},
		"project": {auth + "cloud-platform", auth + "cloud-platform.read-only"},
		"bucket":  {auth + "cloud-platform", auth + "devstorage.full_control"},
	}
	var claims struct{ Scope string }
	inner := fake(cloudtest.Small())
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			if _, payload, ok := strings.Cut(r.FormValue("assertion"), "."); ok {
				payload, _, _ = strings.Cut(payload, ".")
				text, err := base64.RawURLEncoding.DecodeString(payload)
				if err != nil || json.Unmarshal(text, &claims) != nil {
					t.Errorf("assertion %q: %v", payload, err)
				}
			}
		}
		inner.ServeHTTP(w, r)
	}))
	defer srv.Close()
	if _, err := connect(t, srv.URL).Seeds(t.Context()); err != nil {
		t.Fatal(err)
	}
	for api, scopes := range accepted {
		if !slices.ContainsFunc(strings.Fields(claims.Scope), func(s string) bool { return slices.Contains(scopes, s) }) {
			t.Errorf("%s accepts none of %q", api, claims.Scope)
		}
	}
}

func TestAnUnreachableZoneIsAGapAndNotEmpty(t *testing.T) {
	up := object{"instances": []object{instance(cloudtest.Small().Machines[0])}}
	down := object{"warning": object{"code": "UNREACHABLE", "message": "The zone is unreachable."}}
	checkUnreachable(t, object{"items": object{"zones/us-test1-a": up, "zones/us-test1-b": down}})
	checkUnreachable(t, object{"items": object{"zones/us-test1-a": up}, "unreachables": []string{"zones/us-test1-b"}})
}

// checkUnreachable serves a page of Compute's InstanceAggregatedList.
func checkUnreachable(t *testing.T, page object) {
	t.Helper()
	outer := http.NewServeMux()
	outer.Handle("/", fake(cloudtest.Small()))
	outer.HandleFunc("/compute/v1/projects/atlas-project/aggregated/instances", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("returnPartialSuccess") != "true" {
			fail(w, http.StatusServiceUnavailable, "one zone fails, and so does all")
			return
		}
		cloudtest.JSON(w, page)
	})
	srv := httptest.NewServer(outer)
	defer srv.Close()
	p := connect(t, srv.URL)
	if seeds, err := p.Seeds(t.Context()); err != nil || len(seeds) != 1 {
		t.Errorf("seeds %v, %v; want that of the zone that answers", seeds, err)
	}
	o, err := p.Observe(t.Context())
	if err != nil || !slices.ContainsFunc(o.Gaps, func(g cloud.Gap) bool {
		return g.What == "instances" && strings.Contains(g.Why, "us-test1-b UNREACHABLE")
	}) {
		t.Errorf("observed %+v, %v; want a gap that names the zone", o, err)
	}
}
