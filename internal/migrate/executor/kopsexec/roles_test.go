package kopsexec_test

import (
	"net/http"
	"sync"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/testing/accesstest"
)

// A roleWatcher fails a test at each kind of request that muster iam operator-roles does not allow. Every executor of these tests has one.
type roleWatcher struct {
	t        *testing.T
	job      access.Job
	roles    accesstest.Roles
	next     http.RoundTripper
	reported sync.Map
}

func (s *setup) watchRoles(f plan.File, changes bool, next http.RoundTripper) *roleWatcher {
	job := access.Job{Cloud: f.Problem.Cloud}
	if stored, err := runner.ReadCluster(s.t.Context(), s.store, s.name); err == nil { // some tests damage the spec
		job = runner.AccessJob(stored.Spec, f.Problem)
	}
	job.Changes, job.LeavesDNSController = changes, false // as the command has it

	return &roleWatcher{t: s.t, job: job, roles: accesstest.Parse(s.t, access.Roles(job, access.Subjects{})), next: next}
}

// watchRolesOf puts a watcher into a client that is not in use.
func (s *setup) watchRolesOf(f plan.File, client typed.Client) {
	if client == nil {
		return
	}

	shared := client.CoreV1().RESTClient().(*rest.RESTClient).Client
	if _, isWatched := shared.Transport.(*roleWatcher); !isWatched {
		shared.Transport = s.watchRoles(f, true, shared.Transport)
	}
}

func (w *roleWatcher) RoundTrip(r *http.Request) (*http.Response, error) {
	a := accesstest.AccessOf(r)

	// Muster does without the server-side dry runs that it may not make, and no role can name every custom resource that owns pods.
	// It also does without asking whether a Secret exists, which no role can allow without the Secret's values.
	asksForNoValues := a.Resource == "secrets" && r.URL.Query().Get("includeObject") == "None"
	isExempt := r.URL.Query().Has("dryRun") || isReadOfCustomOwner(a) || asksForNoValues
	if !isExempt && !w.roles.Allows(a) {
		if _, isReported := w.reported.LoadOrStore(a.Verb+a.Resource+a.Subresource, true); !isReported {
			w.t.Errorf("%s does not allow %s; add it to the list of package access", w.job.Command(""), access.Describe([]kube.Access{a}))
		}
	}
	return w.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go close the connections of the next transport.
func (w *roleWatcher) WrappedRoundTripper() http.RoundTripper { return w.next }

func isReadOfCustomOwner(a kube.Access) bool { return a.Verb == "get" && a.Group == "db.example.com" }
