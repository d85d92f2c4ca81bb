package kopsexec_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// roleKeeper keeps roles and bindings as far as who has applied them: an API server lists each in managedFields (Kubernetes's
// documentation, "Server-Side Apply").
type roleKeeper struct {
	api     http.RoundTripper   // for all else
	writers map[string][]string // by path
}

const rolesPath = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/"

func (k *roleKeeper) RoundTrip(r *http.Request) (*http.Response, error) {
	path, ok := strings.CutPrefix(r.URL.Path, rolesPath)
	if !ok {
		return k.api.RoundTrip(r)
	}
	answer := httptest.NewRecorder()
	answer.Header().Set("Content-Type", "application/json")
	switch {
	case r.Method == http.MethodPatch:
		k.writers[path] = slices.Compact(append(k.writers[path], r.URL.Query().Get("fieldManager")))
	case k.writers[path] == nil:
		answer.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		delete(k.writers, path)
	}
	var o metav1.PartialObjectMetadata
	for _, name := range k.writers[path] {
		o.ManagedFields = append(o.ManagedFields, metav1.ManagedFieldsEntry{Manager: name})
	}
	err := json.NewEncoder(answer).Encode(o)
	return answer.Result(), err
}

// alongTo carries a plan along a list out as far as a step.
func (s *setup) alongTo(step plan.StepID) plan.File {
	s.t.Helper()
	f := s.planList()
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, step))}, nil); !strings.Contains(r.Why, "the test stops here") {
		s.t.Fatalf("to %s: %+v\n%s", step, r, progress)
	}
	return f
}

//tier:full
func TestRollbackFromFloatingIPs(t *testing.T) {
	t.Parallel()
	for _, step := range []plan.StepID{"hold-addresses", "serve", "add-agent", "canary", "remove-policy", "roll-control-plane"} {
		synctest.Test(t, func(t *testing.T) {
			s, h := listSetup(t)
			before := s.remains(h.FakeAWS)
			r, progress := s.runPass(s.alongTo(step), reconcile.Config{Direction: journal.Back}, nil)
			if r.Ended != runstate.EndedRolledBack || h.daemonSet(t.Context()) || len(s.roles.writers) > 0 {
				t.Fatalf("back from %s: %+v; DaemonSet left: %v; roles left: %v\n%s", step, r, h.daemonSet(t.Context()), s.roles.writers, progress)
			}
			s.checkRestored(before, h.FakeAWS, "back from "+string(step), progress)
		})
	}
}

func TestFloatingIPsAreKeptUntilMeshHasNodeAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := listSetup(t)
		s.roles.writers["roles/muster-agent"] = []string{"kubectl"}
		s.mesh.stale = true
		f := s.alongTo("add-agent")
		if r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil); !strings.Contains(r.Why, "dns-controller has not published") || !h.daemonSet(t.Context()) {
			t.Fatalf("%+v; want a stop, with the DaemonSet\n%s", r, progress)
		}
		s.mesh.stale = false
		if r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack || h.daemonSet(t.Context()) {
			t.Fatalf("%+v; want the end, without the DaemonSet\n%s", r, progress)
		}
		if left := slices.Collect(maps.Keys(s.roles.writers)); !slices.Equal(left, []string{"roles/muster-agent"}) {
			t.Errorf("%v left; want the role that was there before", left)
		}
	})
}

func TestAPartialRollbackKeepsTheFloatingIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := listSetup(t)
		f := s.alongTo("add-agent")
		if r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back, To: numberOf(f, "serve")}, nil); r.Ended != runstate.EndedRolledBack || !h.daemonSet(t.Context()) {
			t.Fatalf("%+v; want the end, with the DaemonSet\n%s", r, progress)
		}
	})
}
