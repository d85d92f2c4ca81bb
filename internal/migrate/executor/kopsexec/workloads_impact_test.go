package kopsexec_test

import (
	"cmp"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// This file compares the workloads of which a plan says that they will be down with those that do go down.

// An announcements counts the workloads that plans have listed as down, and those of them that went down.
type announcements struct{ listed, wentDown atomic.Int64 }

// announcedInSeeds has the counts of [appSetup.announceDowntime].
var announcedInSeeds announcements

// foreseeImpact returns the table of the plan, as the audit makes it with Muster's role.
func (a *appSetup) foreseeImpact() *audit.Impact {
	a.t.Helper()

	kubeconfig := path.Join(a.t.TempDir(), "kubeconfig")
	const content = `{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: "http://api.example.net"}}]}`
	if err := os.WriteFile(kubeconfig, []byte(content), 0o600); err != nil {
		a.t.Fatal(err)
	}

	client, err := kube.Open(kube.Config{Kubeconfig: kubeconfig, Transport: a.apps})
	if err != nil {
		a.t.Fatal(err)
	}
	defer client.Close()

	seen := a.see()
	if err := workloads.Inspect(a.t.Context(), seen, workloads.NewAPI(client), workloads.Options{MaxAway: limit.Amount{N: a.maxAway}}); err != nil {
		a.t.Fatal(err)
	}
	if seen.Inspection.Run.Impact == nil {
		a.t.Fatalf("the workloads were not read: %+v", seen.Inspection.Gaps)
	}

	return audit.CheckUpgrade(seen.Audit(), cluster.None).Impact
}

// announceDowntime makes the plan's table. Call check after the migration: it fails the test for a workload that went down and was not in
// the table. [wantNineOfTenDown] judges the opposite error.
func (a *appSetup) announceDowntime() (check func(progress *trace)) {
	a.t.Helper()
	return a.announceDowntimeTo(&announcedInSeeds)
}

func (a *appSetup) announceDowntimeTo(counts *announcements) (check func(progress *trace)) {
	a.t.Helper()

	reasons := map[string]string{}
	for _, row := range a.foreseeImpact().Workloads {
		if row.Effect == audit.GoesDown {
			namespace, _, _ := strings.Cut(row.Workload, "/")
			reasons[namespace+"/"+path.Base(row.Workload)] = row.Reason
		}
	}

	return func(progress *trace) {
		a.t.Helper()

		for _, w := range a.workloads {
			reason, isListed := reasons[w.Key()]
			wentDown := a.apps.Record(w.Key()).LongestDown > 0

			switch {
			case isListed && wentDown:
				counts.listed.Add(1)
				counts.wentDown.Add(1)
			case a.isDisturbedByTest(w):
			case isListed:
				counts.listed.Add(1)
				a.t.Logf("%s stayed up, although the plan said: %s", w.Key(), reason)
			case wentDown:
				a.t.Errorf("%s went down, and the plan did not say so\n%s\n%s\n%s", w.Key(), a.apps.History(w.Key()), a.appCluster, progress)
			}
		}
	}
}

// isDisturbedByTest reports whether the test itself has crashed, scaled, rolled out or interrupted a workload.
func (a *appSetup) isDisturbedByTest(w workloadtest.Workload) bool {
	history := a.apps.History(w.Key())
	crashesAfterStart := w.Fault == workloadtest.CrashLater || w.FaultEverywhere
	isChanged := w.RolloutEvery > 0 || w.Autoscaler != nil || strings.Contains(history, "scaled to") || strings.Contains(history, "rollout")

	return crashesAfterStart || isChanged || strings.Contains(history, "by somebody else")
}

// wantNineOfTenDown fails the test unless nine of ten workloads that [appSetup.announceDowntime] has found in the tables went down. Call it
// after all seeds have ended, for example in a cleanup of their parent test.
func wantNineOfTenDown(t *testing.T) {
	t.Helper()
	announcedInSeeds.wantNineOfTen(t)
}

func (c *announcements) wantNineOfTen(t *testing.T) {
	t.Helper()

	listed, wentDown := c.listed.Swap(0), c.wentDown.Swap(0)
	t.Logf("%d of the %d workloads that were listed as down went down", wentDown, listed)
	if 10*wentDown < 9*listed {
		t.Errorf("only %d of the %d workloads that were listed as down went down", wentDown, listed)
	}
}

// chartWorkloads returns the workloads of the public charts, as far as workloadtest can simulate them. A Rollout becomes a Deployment, and
// another custom resource a [workloadtest.Custom]. It leaves out the notebook and Longhorn's instance managers, which get no successor.
func chartWorkloads(t *testing.T) (all []workloadtest.Workload) {
	table, err := os.ReadFile("../../../../test/cluster/testdata/charts.txt")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(table)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" || words[1] == "InstanceManager" || words[1] == "Pod" {
			continue
		}

		traits, err := url.ParseQuery(strings.ReplaceAll(strings.Join(words[3:], "&"), "%", "%25"))
		if err != nil {
			t.Fatal(err)
		}

		all = append(all, chartWorkload(words[0], words[1], words[2], traits))
	}

	return all
}

func chartWorkload(key, kind, replicas string, traits url.Values) workloadtest.Workload {
	w := workloadtest.Workload{
		Kind: workloadtest.Kind(kind), Startup: 20 * time.Second, Shutdown: 5 * time.Second,
		Recreate: traits.Has("Recreate"), Parallel: traits.Has("Parallel"), ReadWriteOnce: traits.Has("claim"),
		OnePerNode: traits.Has("hard"), SpreadByHost: traits.Has("spread"), OnControlPlane: traits.Has("controlPlane"),
	}
	w.Replicas, _ = strconv.Atoi(replicas) // 0 for a DaemonSet

	// The simulation has no workloads in kube-system.
	w.Namespace, w.Name, _ = strings.Cut(strings.Replace(key, "kube-system/", "addons/", 1), "/")

	switch kind {
	case "Rollout":
		w.Kind = workloadtest.Deployment
	case "Cluster", "StrimziPodSet":
		w.Kind = workloadtest.Custom
	}

	pods := func(trait string, roundUp bool) int {
		n, _ := intstr.GetScaledValueFromIntOrPercent(new(intstr.Parse(cmp.Or(traits.Get(trait), "0"))), w.Replicas, roundUp)
		return n
	}
	w.MaxSurge, w.MaxUnavailable = pods("surge", true), pods("unavailable", false)

	// The operator relaxes the two budgets that block a start.
	budget := workloadtest.Budget{MinAvailable: pods("minAvailable", true), MaxUnavailable: pods("maxUnavailable", true)}
	if budget != (workloadtest.Budget{}) && budget.MinAvailable < w.Replicas {
		w.Budget = &budget
	}

	return w
}

//tier:full
func TestThePlanNamesTheWorkloadsThatGoDown(t *testing.T) {
	single := []workloadtest.Workload{
		{Name: "web", Replicas: 3},
		{Name: "solo", Startup: 30 * time.Second},
		{Name: "tenant", Namespace: "tenant", FullQuota: true},
		{Name: "leader", Replicas: 2, HasLeader: true, MaxSurge: 1, MaxUnavailable: 2},
		{Name: "addon", OnControlPlane: true},
	}

	for name, tt := range map[string]struct {
		cluster appCluster
		// down is how many workloads are listed.
		down int64
	}{
		"the public charts":      {appCluster{workers: 6, controlPlane: 1, workloads: chartWorkloads(t)}, 26},
		"a surge":                {appCluster{controlPlane: 1, workloads: single}, 3},
		"the only worker":        {appCluster{workers: 1, noSurge: true, workloads: single[:2]}, 2},
		"all workers at once":    {appCluster{noSurge: true, maxAway: 2, workloads: single[:2]}, 0},
		"another worker is free": {appCluster{noSurge: true, workloads: single[:2]}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var counts announcements
				a := setupWithApps(t, tt.cluster)
				check := a.announceDowntimeTo(&counts)

				_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

				check(progress)
				if listed := counts.listed.Load(); listed != tt.down {
					t.Errorf("%d workloads were listed as down, want %d", listed, tt.down)
				}
				counts.wantNineOfTen(t)
			})
		})
	}
}
