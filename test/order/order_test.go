//go:build linux && kops

package order

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/preview"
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

func TestThePlansUpdatesEqualOneUnlimitedUpdate(t *testing.T) {
	if !offline.Inside() {
		fixture.Missing(t, "only root can keep kOps off the network")
	}
	fixture.UseRealKops(t)
	offline.ServeDownloads(t)
	t.Setenv("MUSTER_NLB_INTERFACES", "1")
	emulator := awstest.Start(t)
	awstest.Environ(t, emulator)
	t.Setenv("HOME", t.TempDir())
	t.Setenv("KOPS_FEATURE_FLAGS", "-ImageDigest,+APIServerNodes,+ClusterAddons") // digests come from registries
	t.Setenv("GOGC", "400")                                                       // kOps parses its list of known hashes again for every file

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
			if refusal := a.checkLimitedUpdates(pl); refusal != "" || v.refusal != "" {
				if result = "refused"; v.refusal == "" || !strings.Contains(refusal, v.refusal) {
					t.Errorf("the refusal is %q, want %q", refusal, v.refusal)
				}
				return
			}
			got := a.migrate(pl)

			reference := create(t, emulator, v)
			reference.setDNSType("None")
			reference.update(reference.kopsAfter, plan.Update{})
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

// checkLimitedUpdates makes the check that precedes step 1.
func (a *account) checkLimitedUpdates(pl plan.Plan) (refusal string) {
	request := preview.Request{Store: a.store, Cluster: a.cluster, Edits: preview.Edits{Set: []string{"spec.topology.dns.type=None"}}}
	unlimited, err := preview.Run(a.Context(), a.kopsAfter, request)
	if refused, ok := errors.AsType[*preview.RefusedError](err); ok {
		return refused.Error()
	}
	must(a.T, err)
	refusal, err = preview.CheckLimitedUpdates(a.Context(), a.kopsAfter, request, pl, unlimited)
	must(a.T, err)
	return refusal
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
			a.update(a.kopsAfter, u)
			between = append(between, a.describe())
		}
	}

	must(a.T, etcd.Unpin(a.Context(), func(string) {}))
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
