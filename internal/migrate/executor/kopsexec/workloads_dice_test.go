package kopsexec_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// This file has the random clusters and workloads of the seeds.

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
	c := appCluster{seed: uint64(seed), workers: d.between(2, 6), controlPlane: 3, bootTime: d.seconds(0, 90)}
	if d.oneIn(4) {
		c.restricted = d.oneIn(2)
		c.releasedRole = !c.restricted
	}
	if d.oneIn(3) {
		c.controlPlane = 1
	}
	if d.oneIn(10) {
		c.workers = d.between(7, 12)
	}

	c.maxAway = d.between(0, c.workers)
	if d.oneIn(4) {
		c.maxAway = c.workers
	}
	if seed%3 != 2 {
		c.maxAway = 0
	}

	return c
}

// workload returns a workload that starts and stops at an ordinary pace.
func (d dice) workload(kind workloadtest.Kind, name string, replicas int) workloadtest.Workload {
	w := workloadtest.Workload{Kind: kind, Name: name, Replicas: replicas, Pull: d.seconds(0, 20), Startup: d.seconds(0, 40), Shutdown: d.seconds(0, 30)}
	w.NoProbe, w.UsesConfig = d.oneIn(4), d.oneIn(4)
	if d.oneIn(8) {
		w.Shutdown = 3 * time.Minute
	}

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

// database is the key of the workload that others depend on.
const database = "shop/db"

// specialWorkload returns a healthy workload that is easily taken for a broken one, or that cannot surge.
func (d dice) specialWorkload(c appCluster) workloadtest.Workload {
	w := d.workload(workloadtest.Deployment, "special", d.between(1, 3))

	// A leader moves only if its strategy allows that, and the restricted role cannot read a strategy.
	mayLead := !c.restricted

	switch d.IntN(7) {
	case 0:
		w.Recreate = true
	case 1:
		w.ReadWriteOnce, w.Replicas = true, 1
	case 2:
		w.FullQuota, w.Namespace = true, "tenant"
	case 3:
		w.HasLeader, w.Replicas, w.Recreate = mayLead, 2, true
	case 4:
		w.HasLeader, w.Replicas, w.MaxUnavailable, w.Kind = mayLead, 2, 2, workloadtest.StatefulSet
	case 5:
		w.ServiceSelectsHash = true
	case 6:
		w.PullsAlways = true
	}

	return w
}

// quorum returns three members without a budget, in a namespace of their own or among the other workloads.
func (d dice) quorum() []workloadtest.Workload {
	w := d.workload(workloadtest.StatefulSet, "quorum", 3)
	if d.oneIn(2) {
		w.Namespace = "storage"
	}

	switch d.IntN(3) {
	case 0:
		w.Parallel = true
	case 1:
		w.Kind, w.HidesReplicas = workloadtest.Custom, d.oneIn(2)
	case 2:
		var members []workloadtest.Workload
		for _, name := range []string{"quorum-a", "quorum-b", "quorum-c"} {
			w.Name, w.Replicas = name, 1
			members = append(members, w)
		}

		return members
	}

	return []workloadtest.Workload{w}
}

// withHungReplica returns a Deployment that can move although one of its pods has never been ready: it surges, or can spare a second pod.
func (d dice) withHungReplica(c appCluster) workloadtest.Workload {
	w := d.workload(workloadtest.Deployment, "hung", d.between(2, 4))
	w.Hung, w.Startup = 1, d.seconds(20, 60)
	if !c.hasFullRole() || d.oneIn(4) {
		w.MaxUnavailable = 2
	}

	return w
}

// spreadWorkloads returns workloads with hard spread constraints: by zone if the cluster has several, and otherwise by host.
func (d dice) spreadWorkloads(c appCluster) []workloadtest.Workload {
	if c.zones <= 1 {
		w := d.workload(workloadtest.Deployment, "spread", d.between(2, 5))
		w.SpreadByHost, w.NodeSelector = true, onWorkers

		return []workloadtest.Workload{w}
	}

	var spread []workloadtest.Workload
	for n, kind := range []workloadtest.Kind{workloadtest.Deployment, workloadtest.Deployment, workloadtest.StatefulSet} {
		w := d.workload(kind, fmt.Sprint("spread", n), c.zones+d.IntN(2))
		w.SpreadByZone = true
		spread = append(spread, w)
	}

	return spread
}

// consumer is the key of the workload that is scaled to zero while its first pod moves.
const consumer = "shop/consumer"

// addDelicateWorkloads adds the healthy workloads that a careless move harms most. Any four seeds in a row have them all.
func (d dice) addDelicateWorkloads(c *appCluster, seed int) {
	c.workloads = append(c.workloads, d.quorum()...)

	needsOldZone := slices.ContainsFunc(c.workloads, func(w workloadtest.Workload) bool { return w.VolumeZone == oldZone })
	if seed%4 == 0 && !needsOldZone {
		c.zones = min(c.workers, d.between(2, 3))
	}
	if c.zones > 1 || d.oneIn(6) {
		c.workloads = append(c.workloads, d.spreadWorkloads(*c)...)
	}

	if seed%4 == 1 && !c.restricted {
		c.workloads = append(c.workloads, d.withHungReplica(*c))
	}

	if seed%4 == 2 {
		w := d.workload(workloadtest.Deployment, "consumer", 2)
		w.NoProbe, w.Startup, w.Budget = false, d.seconds(30, 60), &workloadtest.Budget{MinAvailable: 1}
		c.workloads = append(c.workloads, w)
	}
}

// everydayWorkloads returns workloads that keep changing, and some that have never worked. None is a reason to stop.
func (d dice) everydayWorkloads(c appCluster) []workloadtest.Workload {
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

	// On a new node, it works, crashes once, and works again.
	flaky := d.workload(workloadtest.Deployment, "flaky", d.between(1, 3))
	flaky.Fault, flaky.FaultAttempts, flaky.WorksFor = workloadtest.CrashLater, 1, d.seconds(5, 300)

	api := d.withBudget(d.workload(workloadtest.Deployment, "api", d.between(1, 4)))
	api.DependsOn = database

	candidates := []workloadtest.Workload{
		rolling, scaled, stumbling, flaky, api, d.crasher(), d.specialWorkload(c),
		d.withBudget(d.workload(workloadtest.StatefulSet, "queue", d.between(1, 3))),
		d.withBudget(d.workload(workloadtest.Custom, "postgres", d.between(1, 3))),
		{Kind: workloadtest.CronJob, Name: "report", Every: d.seconds(60, 300), RunFor: d.seconds(5, 120)},
		{Kind: workloadtest.Job, Name: "finished", RunFor: time.Minute},
		{Kind: workloadtest.Job, Name: "import", RunFor: time.Hour + d.seconds(60, 600)},
		{Kind: workloadtest.DaemonSet, Name: "logs", Startup: d.seconds(0, 30)},
		{Name: "unplaceable", NodeSelector: map[string]string{"example.com/gpu": "true"}},
		{Name: "unpullable", Fault: workloadtest.ImageNotFound, FaultEverywhere: true},
	}

	db := d.workload(workloadtest.StatefulSet, "db", 1)
	db.Startup, db.ReadWriteOnce = d.seconds(10, 180), true

	chosen := []workloadtest.Workload{db, d.withBudget(d.workload(workloadtest.Deployment, "web", d.between(2, 10)))}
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
		w.Parallel = d.oneIn(2)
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
	c.workloads = d.everydayWorkloads(c)
	d.addDelicateWorkloads(&c, seed)
	if seed%2 == 0 || d.oneIn(2) {
		c.workloads = append(c.workloads, d.withBudget(d.onePerNode(c.workers)))
	}

	if seed%4 == 1 {
		slow := workloadtest.Workload{Kind: workloadtest.StatefulSet, Name: "search", Replicas: d.between(1, 3), Startup: 10 * time.Minute}
		c.workloads = append(c.workloads, d.withBudget(slow))
	}

	return c
}
