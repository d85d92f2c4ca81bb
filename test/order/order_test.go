//go:build linux && kops

package order

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud/aws"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/offline"
)

// results are the last lines of the output.
var results []string

func TestMain(m *testing.M) {
	offline.Enter()
	code := m.Run()
	fmt.Println(strings.Join(results, "\n"))
	os.Exit(code)
}

// startEmulator serves AWS and kOps's downloads, and points the environment at them. It returns the URL of AWS.
func startEmulator(t *testing.T) string {
	if !offline.Inside() {
		fixture.Missing(t, "only root can keep kOps off the network")
	}
	fixture.UseRealKops(t)
	offline.ServeDownloads(t)
	t.Setenv("MUSTER_NLB_INTERFACES", "1")
	emulator := awstest.Start(t)
	awstest.Environ(t, emulator)
	t.Setenv("HOME", t.TempDir())
	t.Setenv("KOPS_FEATURE_FLAGS", "+APIServerNodes,+ClusterAddons")
	t.Setenv("GOGC", "400") // kOps parses its list of known hashes again for every file
	return emulator
}

func TestThePlansUpdatesEqualOneUnlimitedUpdate(t *testing.T) {
	emulator := startEmulator(t)
	for _, v := range variants() {
		if testing.Short() && v.name != loadedVariant {
			continue
		}
		t.Run(v.name, func(t *testing.T) {
			result := "equal"
			t.Cleanup(func() {
				if t.Failed() {
					result = "FAIL"
				}
				results = append(results, "order "+v.name+" "+result)
			})
			a := create(t, emulator, v)
			pl := a.plan(v.toKops)
			if refusal := a.checkPreviews(pl); refusal != "" || v.refusal != "" {
				if result = "refused"; v.refusal == "" || !strings.Contains(refusal, v.refusal) {
					t.Errorf("the refusal is %q, want %q", refusal, v.refusal)
				}
				return
			}
			got := a.migrate(pl)

			reference := create(t, emulator, v)
			reference.setDNSType("None")
			reference.updateAsOperator(reference.kopsAfter)
			if diff := cmp.Diff(reference.describe(), got); diff != "" {
				t.Errorf("(-one unlimited update +the plan's updates):\n%s", diff)
			}
		})
	}
}

// plan returns the plan from gossip to None that follows from the spec.
func (a *account) plan(toKops kops.Release) plan.Plan {
	stored, err := store.Read(a.Context(), a.store, a.cluster)
	must(a.T, err)
	c, err := stored.Parse()
	must(a.T, err)
	p := problem.FromSpec(c, kops.Release135, plan.Options{To: cluster.None, ToKops: toKops})
	p.Blocked = nil // those are about nodes, which do not run here
	pl, err := plan.Find(a.Context(), p)
	must(a.T, err)
	if !slices.Contains(plan.IDs(pl.Steps), plan.StepUpdateWorkers) {
		a.Fatalf("the plan has no limited update: %v", plan.IDs(pl.Steps))
	}
	return pl
}

// checkPreviews makes the checks that precede step 1. Nobody has changed the cluster by hand, so they may find nothing to accept.
func (a *account) checkPreviews(pl plan.Plan) (refusal string) {
	seen, err := observe.ReadStore(a.Context(), a.store, a.cluster)
	must(a.T, err)
	provider, err := aws.New(a.Context(), aws.Config{Cluster: a.cluster})
	must(a.T, err)
	must(a.T, seen.Observe(a.Context(), provider))
	v := verdict.Verdict{Input: seen.Audit(), Plan: pl}
	must(a.T, v.AskKops(a.Context(), seen, change.Options{Store: a.store, Kops: a.kopsAfter, OldKops: a.kops135}, nil))
	found := v.Input.Inspection.Previews
	for _, what := range found.NotChecked {
		a.Errorf("not checked: %s", what)
	}
	for _, f := range v.Blockers {
		if f.ID == "MU750" {
			a.Errorf("a false alarm: %s: %s", f.Subject, f.Observed)
		}
	}
	a.shown = v.Forecast.Shown
	return found.Refusal + found.Objection
}

// wantNothingUnseen makes the check that precedes each update.
func (a *account) wantNothingUnseen() {
	p, err := preview.Run(a.Context(), a.kopsAfter, preview.Request{Cluster: a.cluster})
	must(a.T, err)
	if unseen := a.shown.Unseen(drift.Cluster{}.Changes(p), shown.Exact); len(unseen) > 0 {
		a.Errorf("a false alarm: a run would stop at %v", unseen)
	}
}

// migrate runs the plan's updates, and returns the cluster after them.
func (a *account) migrate(pl plan.Plan) map[string]string {
	etcd := etcdguard.Guard{Store: a.store, Cluster: a.cluster}
	a.setDNSType("None")
	_, err := etcd.Pin(a.Context(), func(string) {})
	must(a.T, err)
	before, versions := a.describe(), a.templateVersions()
	var between []map[string]string
	for _, s := range pl.Steps {
		for _, u := range pl.Problem.Updates(s.ID) {
			a.wantNothingUnseen()
			a.update(a.kopsAfter, u)
			between = append(between, a.describe())
		}
	}

	must(a.T, etcd.Unpin(a.Context(), func(string) {}))
	a.wantNothingUnseen()
	a.update(a.kopsAfter, plan.Update{})
	for name, version := range a.templateVersions() {
		if version > versions[name]+1 {
			a.Errorf("launch template %s has changed more than once, so its nodes would be replaced twice", name)
		}
	}
	after := a.describe()
	for _, state := range between {
		for name, text := range state {
			if text != before[name] && text != after[name] {
				a.Errorf("during the migration, %s is neither as before nor as after (-after +during):\n%s", name, cmp.Diff(after[name], text))
			}
		}
	}
	return after
}
