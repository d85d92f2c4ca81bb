package azure_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// rewritten answers as the fake does, with each old text replaced by the new one after it.
func rewritten(oldnew ...string) http.Handler {
	inner, replacer := fake(cloudtest.Small(), "internal"), strings.NewReplacer(oldnew...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		inner.ServeHTTP(answer, r)
		w.WriteHeader(answer.Code)
		_, _ = replacer.WriteString(w, answer.Body.String())
	})
}

// azcore knows both: the comments on EncodeQueryParams in its runtime package and on RFC3339 in runtime/datetime.
func TestALinkMayHaveSpacesAndATimeNoZone(t *testing.T) {
	want := cloudtest.Observe(t, vendor(), rewritten())
	got := cloudtest.Observe(t, vendor(), rewritten("%24skiptoken", "after=a b&$skiptoken", `:00Z"`, `:00"`))
	if diff := cmp.Diff(want.Groups, got.Groups, cloudtest.Addrs); diff != "" {
		t.Errorf("groups (-want +got):\n%s", diff)
	}
}

func TestAScaleSetWithoutUserDataIsAGap(t *testing.T) {
	o := cloudtest.Observe(t, vendor(), rewritten(`"userData"`, `"other"`))
	for _, g := range o.Groups {
		if !slices.ContainsFunc(o.Gaps, func(gap cloud.Gap) bool { return gap.Subject == g.Name && strings.Contains(gap.Why, "no user-data") }) {
			t.Errorf("no gap for the boot configuration of %s: %v", g.Name, o.Gaps)
		}
	}
}

func TestAScaleSetThatDoesNotAnswerLeavesTheOthersSeeds(t *testing.T) {
	api := fake(cloudtest.Small(), "internal")
	var failed atomic.Bool
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/virtualMachines") && !failed.Swap(true) {
			http.NotFound(w, r)
			return
		}
		api.ServeHTTP(w, r)
	}))
	defer srv.Close()
	if seeds, err := connect(t, srv.URL).Seeds(t.Context()); err != nil || len(seeds) != 2 {
		t.Errorf("seeds %v, %v; want those of two scale sets", seeds, err)
	}
}
