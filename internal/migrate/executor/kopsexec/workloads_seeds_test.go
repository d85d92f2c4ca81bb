package kopsexec_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// dice make the choices of one seed.
type dice struct{ *rand.Rand }

func newDice(seed int) dice { return dice{rand.New(rand.NewPCG(uint64(seed), 4))} }

func (d dice) between(least, most int) int { return least + d.IntN(most-least+1) }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d dice) seconds(least, most int) time.Duration {
	return time.Duration(d.between(least, most)) * time.Second
}

// cluster returns a cluster with a surge, and without workloads.
func (d dice) cluster(seed int) appCluster {
	c := appCluster{seed: uint64(seed), workers: d.between(2, 6), controlPlane: 3, maxAway: d.IntN(4), bootTime: d.seconds(0, 90), restricted: d.oneIn(4)}
	if d.oneIn(3) {
		c.controlPlane = 1
	}
	if d.oneIn(10) {
		c.workers = d.between(7, 12)
	}

	return c
}

// workload returns a workload that starts and stops at an ordinary pace.
func (d dice) workload(kind workloadtest.Kind, name string, replicas int) workloadtest.Workload {
	w := workloadtest.Workload{Kind: kind, Name: name, Replicas: replicas, Pull: d.seconds(0, 20), Startup: d.seconds(0, 40), Shutdown: d.seconds(0, 30)}
	w.NoProbe = d.oneIn(4)

	if kind == workloadtest.Custom {
		w.Lag = d.seconds(0, 20)
		w.HidesReplicas, w.HasScale = d.oneIn(2), d.oneIn(2)
	}

	return w
}

// withBudget gives one in two workloads a budget that allows an eviction.
func (d dice) withBudget(w workloadtest.Workload) workloadtest.Workload {
	switch {
	case d.oneIn(2):
	case w.Kind != workloadtest.Custom:
		w.Budget = &workloadtest.Budget{MaxUnavailable: 1}
	case w.Replicas > 1:
		w.Budget = &workloadtest.Budget{MinAvailable: w.Replicas - 1}
	}

	return w
}

// crasher returns a Deployment whose pods have always crashed. Without a probe they are Ready between the crashes.
func (d dice) crasher() workloadtest.Workload {
	w := d.workload(workloadtest.Deployment, "crasher", d.between(1, 3))
	w.Fault, w.FaultEverywhere, w.NoProbe = workloadtest.Crash, true, d.oneIn(2)

	return w
}

// everydayWorkloads returns workloads that keep changing, and some that have never worked. None is a reason to stop.
func (d dice) everydayWorkloads() []workloadtest.Workload {
	rolling := d.withBudget(d.workload(workloadtest.Deployment, "rolling", d.between(1, 8)))
	rolling.RolloutEvery = d.seconds(240, 900)
	if d.oneIn(3) {
		rolling.MaxUnavailable = 1 // and no surge
	}

	scaled := d.withBudget(d.workload(workloadtest.Deployment, "scaled", 3))
	scaled.Autoscaler = &workloadtest.Autoscaler{Min: d.between(0, 2), Max: 8, Every: d.seconds(60, 300)}

	// On a new node, its first attempts fail.
	stumbling := d.workload(workloadtest.Deployment, "stumbling", d.between(1, 3))
	stumbles := []workloadtest.Fault{workloadtest.SandboxFails, workloadtest.MountFails, workloadtest.AttachFails, workloadtest.Crash}
	stumbling.Fault, stumbling.FaultAttempts = stumbles[d.IntN(len(stumbles))], d.between(1, 2)

	candidates := []workloadtest.Workload{
		rolling, scaled, stumbling, d.crasher(),
		d.withBudget(d.workload(workloadtest.StatefulSet, "queue", d.between(1, 3))),
		d.withBudget(d.workload(workloadtest.Custom, "postgres", d.between(1, 3))),
		{Kind: workloadtest.CronJob, Name: "report", Every: d.seconds(60, 300), RunFor: d.seconds(5, 120)},
		{Kind: workloadtest.Job, Name: "finished", RunFor: time.Minute},
		{Kind: workloadtest.Job, Name: "import", RunFor: time.Hour + d.seconds(60, 600)},
		{Kind: workloadtest.DaemonSet, Name: "logs", Startup: d.seconds(0, 30)},
		{Name: "unplaceable", NodeSelector: map[string]string{"example.com/gpu": "true"}},
		{Name: "unpullable", Fault: workloadtest.ImageNotFound, FaultEverywhere: true},
	}

	chosen := []workloadtest.Workload{d.withBudget(d.workload(workloadtest.Deployment, "web", d.between(2, 10)))}
	for _, w := range candidates {
		if !d.oneIn(3) {
			chosen = append(chosen, w)
		}
	}

	return chosen
}

// fillNodes gives a cluster as many pods as fit on its workers, and no surge. It has no budgets, and replaces one node at a time if
// a workload needs every node: otherwise Kubernetes itself could not finish a drain, or place the last pod.
func (d dice) fillNodes(c *appCluster) {
	c.noSurge, c.podsPerNode = true, d.between(4, 8)
	c.workloads = []workloadtest.Workload{{Kind: workloadtest.DaemonSet, Name: "logs"}}

	if c.maxAway <= 1 {
		c.workloads = append(c.workloads, d.onePerNode(c.workers))
	}
	c.workloads = append(c.workloads, d.crasher())

	room := c.workers * (c.podsPerNode - 1)
	for _, w := range c.workloads {
		room -= w.Replicas
	}

	kinds := []workloadtest.Kind{workloadtest.Deployment, workloadtest.StatefulSet, workloadtest.Deployment, workloadtest.Custom}
	for n := 0; room > 0; n++ {
		w := d.workload(kinds[n%len(kinds)], fmt.Sprint("filler", n), min(room, d.between(1, 5)))
		c.workloads = append(c.workloads, w)
		room -= w.Replicas
	}
}

func (d dice) onePerNode(workers int) workloadtest.Workload {
	w := d.workload(workloadtest.Deployment, "ingress", workers)
	w.OnePerNode = true

	return w
}

// healthyCluster returns the cluster of a seed. The rarer traits take turns, so that any eight seeds in a row have them all.
func healthyCluster(seed int) appCluster {
	d := newDice(seed)
	c := d.cluster(seed)

	if seed%4 == 3 {
		d.fillNodes(&c)
		return c
	}

	c.noSurge = seed%8 == 5
	c.workloads = d.everydayWorkloads()
	if seed%2 == 0 || d.oneIn(2) {
		c.workloads = append(c.workloads, d.withBudget(d.onePerNode(c.workers)))
	}

	if seed%4 == 1 {
		slow := workloadtest.Workload{Kind: workloadtest.StatefulSet, Name: "search", Replicas: d.between(1, 3), Startup: 10 * time.Minute}
		c.workloads = append(c.workloads, d.withBudget(slow))
	}

	return c
}

// checkNoLoss fails the test if a node was terminated before its pods were back, or a workload lost a second pod before one had
// worked on a new node. It does not look at the workload with the key givenUp.
func (a *appSetup) checkNoLoss(progress *trace, givenUp string) {
	a.t.Helper()

	var faults []string
	for _, end := range a.apps.Terminations() {
		for _, missing := range end.Missing {
			onlyLacksNodes := a.noSurge && missing.WithoutNode == missing.Pods
			if !onlyLacksNodes && missing.Workload != givenUp {
				faults = append(faults, fmt.Sprintf("%s was terminated at %s without %+v", end.Node, end.At.Format(time.TimeOnly), missing))
				faults = append(faults, a.apps.History(missing.Workload))
			}
		}

		if len(end.Undrained) > 0 {
			faults = append(faults, fmt.Sprintf("%s was terminated with %v", end.Node, end.Undrained))
		}

		for _, key := range end.Overtaken {
			if a.maxAway <= 1 && key != givenUp {
				faults = append(faults, fmt.Sprintf("%s was drained before %s had its pods back", end.Node, key), a.apps.History(key))
			}
		}
	}

	for _, w := range a.workloads {
		record := a.apps.Record(w.Key())
		if record.MostMissingUnproven > 1 && w.Key() != givenUp {
			faults = append(faults, fmt.Sprintf("%s missed %d pods before one was ready on a new node", w.Key(), record.MostMissingUnproven))
			faults = append(faults, a.apps.History(w.Key()))
		}
	}

	if len(faults) > 0 {
		a.t.Errorf("%s\n%s\n%s", strings.Join(faults, "\n"), a.appCluster, progress)
	}
}

// checkNodesAreOpen fails the test if a node is cordoned, or has another taint than that of the control plane.
func (a *appSetup) checkNodesAreOpen() {
	a.t.Helper()

	// The Node of a terminated instance stays until the booter looks again.
	terminated := map[string]bool{}
	for _, end := range a.apps.Terminations() {
		terminated[end.Node] = true
	}

	for _, name := range a.kube.Nodes() {
		n := a.kube.Node(name)
		if n == nil || terminated[name] {
			continue
		}

		if n.Spec.Unschedulable {
			a.t.Errorf("%s is still cordoned", name)
		}

		for _, taint := range n.Spec.Taints {
			if taint != (corev1.Taint{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}) {
				a.t.Errorf("%s still has the taint %s", name, taint.ToString())
			}
		}
	}
}

// checkWhole fails the test unless a workload has all its pods.
func (a *appSetup) checkWhole(key string, progress *trace) {
	a.t.Helper()

	record := a.apps.Record(key)
	if record.Ready != record.Replicas {
		a.t.Errorf("%s has %d of %d pods\n%s\n%s\n%s", key, record.Ready, record.Replicas, a.apps.History(key), a.appCluster, progress)
	}
}

func forEachSeed(t *testing.T, seeds int, test func(t *testing.T, seed int)) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, seed) })
		})
	}
}

func TestHealthyWorkloadsStopNoMigration(t *testing.T) {
	forEachSeed(t, healthySeeds, func(t *testing.T, seed int) {
		a := setupWithApps(t, healthyCluster(seed))

		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

		a.checkNoLoss(progress, "")
		a.checkNodesAreOpen()
	})
}

// An obstacle keeps a workload from starting on new nodes.
type obstacle struct {
	workloadtest.Workload
	// reason is a part of what Kubernetes says about it. If only an event has that, withoutEvents matches what the pod itself shows.
	reason, withoutEvents string
}

var obstacles = []obstacle{
	{workloadtest.Workload{Fault: workloadtest.ImageNotFound}, "not found", ""},
	{workloadtest.Workload{NodeSelector: oldLabel}, "didn't match Pod's node affinity/selector", ""},
	{workloadtest.Workload{VolumeZone: oldZone}, "didn't match PersistentVolume's node affinity", ""},
	{workloadtest.Workload{Fault: workloadtest.Crash}, "CrashLoopBackOff", ""},
	{workloadtest.Workload{Fault: workloadtest.Crash, NoProbe: true}, "CrashLoopBackOff", ""},
	{workloadtest.Workload{Fault: workloadtest.SandboxFails}, "failed to assign an IP address", "ContainerCreating"},
	{workloadtest.Workload{Fault: workloadtest.MountFails}, "hostPath type check failed", "ContainerCreating"},
	{workloadtest.Workload{Fault: workloadtest.AttachFails}, "Could not attach volume", "ContainerCreating"},
	{workloadtest.Workload{Fault: workloadtest.CreateContainerError}, "apparmor profile not found", ""},
	{workloadtest.Workload{Fault: workloadtest.RunContainerError}, "OCI runtime create failed", ""},
	{workloadtest.Workload{Fault: workloadtest.NeverReady}, "Readiness probe failed", "is not ready"},
}

// victim is the key of the workload that cannot start on new nodes.
const victim = "shop/legacy"

// brokenCluster returns the cluster of a seed, and a regular expression for the reason of its stop. Obstacles and kinds take turns.
func brokenCluster(seed int) (c appCluster, reason string) {
	d := newDice(1000 + seed)
	c = d.cluster(seed)

	kinds := []workloadtest.Kind{workloadtest.Deployment, workloadtest.StatefulSet, workloadtest.Custom}
	o := obstacles[seed%len(obstacles)]

	w := d.withBudget(d.workload(kinds[seed%len(kinds)], "legacy", d.between(1, 5)))
	w.Fault, w.NoProbe, w.NodeSelector, w.VolumeZone = o.Fault, o.NoProbe, o.NodeSelector, o.VolumeZone
	c.workloads = append(d.everydayWorkloads(), w)

	if c.restricted && o.withoutEvents != "" {
		return c, o.withoutEvents
	}

	return c, regexp.QuoteMeta(o.reason)
}

// wantStopFor runs the migration, and expects a stop that names the victim and a reason, with all of the victim's pods running.
func (a *appSetup) wantStopFor(reason string, change func(*kopsexec.Config)) runstate.Stop {
	a.t.Helper()

	result, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, change)
	if !strings.Contains(result.Why, victim) || !regexp.MustCompile(reason).MatchString(result.Why) {
		a.t.Errorf("the stop lacks %s or %q: %s\n%s", victim, reason, result.Why, a.appCluster)
	}

	if result.Stop.Cause != runstate.CauseWorkload || len(result.Stop.Workloads) != 1 {
		a.t.Errorf("the stop has the cause %q and the workloads %+v, want %s alone", result.Stop.Cause, result.Stop.Workloads, victim)
	}

	a.checkWhole(victim, progress)
	a.checkNoLoss(progress, "")
	a.checkNodesAreOpen()

	return result.Stop
}

func TestAWorkloadThatCannotStartOnNewNodesStopsTheMigrationWithAllItsPods(t *testing.T) {
	forEachSeed(t, brokenSeeds, func(t *testing.T, seed int) {
		c, reason := brokenCluster(seed)
		a := setupWithApps(t, c)

		stop := a.wantStopFor(reason, nil)
		if t.Failed() {
			return
		}

		// A budget still protects the pods that are left, so the operator gives it up together with the workload.
		a.apps.DeleteBudget(victim)
		_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, func(c *kopsexec.Config) { c.IgnorePods = stop.IgnorePods })
		a.checkNoLoss(progress, victim)
	})
}
