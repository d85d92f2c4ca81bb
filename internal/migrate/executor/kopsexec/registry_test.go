package kopsexec_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// limitPulls gives the cluster a registry that delays pulls, but that allows each within some minutes.
func (a *appSetup) limitPulls(d dice) {
	refusals := []workloadtest.Refusal{workloadtest.DockerHub, workloadtest.ECR}
	a.apps.LimitPulls(workloadtest.Registry{Burst: d.between(2, 8), Every: d.seconds(1, 5), Refusal: refusals[d.IntN(2)], HidesCause: d.oneIn(2)})
}

// pullers has a workload for each kind of pod whose pull a move waits for.
var pullers = map[string]workloadtest.Workload{
	"a successor": {Name: "legacy", Replicas: 2},
	"a trial":     {Name: "legacy", Replicas: 2, Kind: workloadtest.StatefulSet},
	"a DaemonSet": {Name: "legacy", Kind: workloadtest.DaemonSet},
}

// forEachPuller runs a test with a registry that refuses all pulls. The DaemonSet and the trial meet a kubelet that hides the cause.
func forEachPuller(t *testing.T, test func(*appSetup)) {
	for name, w := range pullers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithApps(t, appCluster{controlPlane: 1, workloads: []workloadtest.Workload{w}})
				a.apps.LimitPulls(workloadtest.Registry{Refusal: workloadtest.DockerHub, HidesCause: w.Kind != ""})
				test(a)
			})
		})
	}
}

// The sixth attempt fails, so the pod starts after ten minutes.
func TestAMigrationWaitsForARegistryThatLimitsPulls(t *testing.T) {
	forEachPuller(t, func(a *appSetup) {
		var since time.Time
		isOpen := false
		api := afterEach(a.apps, func(*http.Request) {
			if since.IsZero() && a.apps.RefusedPulls() > 0 {
				since = time.Now()
			}
			if !isOpen && !since.IsZero() && time.Since(since) > 6*time.Minute {
				isOpen = true
				a.apps.LimitPulls(workloadtest.Registry{Burst: 100})
			}
		})

		progress := a.wantMigrated(a.by(api))
		a.checkWhole(victim, progress)
		if !isOpen {
			a.t.Errorf("no pull was delayed\n%s", progress)
		}
	})
}

func TestALimitOfPullsThatLastsStopsTheMigrationWithAllPods(t *testing.T) {
	forEachPuller(t, func(a *appSetup) {
		began := time.Now()
		result, progress := a.pass(journal.Forward, nil)

		a.checkStopNames(map[string]string{victim: "because of a rate limit: .*pull rate limit"}, result, progress)
		a.checkUntouched(victim, progress)
		a.checkMoves(progress)
		if a.t.Failed() {
			return
		}
		if advice := result.Stop.Workloads[0].Advice; !strings.Contains(advice, "registry allows pulls again") || time.Since(began) > 20*time.Minute {
			a.t.Errorf("after %s: %s\n%s", time.Since(began), advice, progress)
		}

		a.apps.LimitPulls(workloadtest.Registry{Burst: 100})
		a.wantMigrated(nil)
	})
}

// Each new node also has more DaemonSets than its kubelet pulls at once.
func TestManyNewWorkersShareARegistrysLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := appCluster{workers: 10, controlPlane: 1, workloads: []workloadtest.Workload{
			{Name: "web", Replicas: 20, Startup: 20 * time.Second}, {Name: "db", Kind: workloadtest.StatefulSet, Replicas: 3, Startup: 20 * time.Second},
		}}
		for n := range 11 {
			c.workloads = append(c.workloads, workloadtest.Workload{Name: fmt.Sprint("agent", n), Kind: workloadtest.DaemonSet})
		}
		a := setupWithApps(t, c)
		a.apps.LimitPulls(workloadtest.Registry{Burst: 20, Every: time.Second, Refusal: workloadtest.ECR})

		progress := a.wantMigrated(nil)

		a.checkUntouched("shop/web", progress)
		if refused := a.apps.RefusedPulls(); refused < c.workers {
			t.Errorf("only %d pulls were refused", refused)
		}
	})
}
