//go:build linux

package e2e

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/test/e2e/aws"
)

// oneSlowReplica is a patch for the workload, after which it has one pod that needs 20 s to become ready.
const oneSlowReplica = `{"spec": {"replicas": 1, "template": {"spec": {"containers": [{"name": "web", "readinessProbe": {"initialDelaySeconds": 20}}]}}}}`

// compareMovesOfOneReplica replaces the worker of the workload's only pod with Muster, and then with kops rolling-update.
func compareMovesOfOneReplica(c *cluster) {
	c.aws.SetDelays(aws.Delays{}) // they would only lengthen the steps before the worker's replacement
	laptop := c.newDesk("laptop")
	laptop.paste("kubectl patch deployment web --patch '" + oneSlowReplica + "'")
	laptop.paste("kubectl rollout status deployment/web --timeout=3m")
	c.must(c.checkReadyPods(map[string]int{"web": 1}))

	steps := c.plan("none")
	ours := c.measureMove("muster", func() { c.runUntil(slices.Index(steps, "roll-workers") + 1) })
	c.wantUndisturbed(ours, 0, 1)
	c.wantNoTemporaryPods()

	// The budget has minAvailable 1, so kOps could never evict the only pod.
	laptop.paste("kubectl delete poddisruptionbudget web")
	theirs := c.measureMove("kops", func() {
		c.run(kops136, "rolling-update", "cluster", "--yes", "--force", "--instance-group-roles=node")
	})
	if theirs.replaced != 1 {
		c.Errorf("kOps has replaced %d instances, want 1", theirs.replaced)
	}
	if theirs.failedRequests == 0 {
		c.Error("no request has failed although kOps evicts the only pod, so the scenario would not notice an outage")
	}
}

// measureMove measures the replacement of a worker until the workload is ready again, and adds as a figure the longest time in which
// the control-plane node got no answer from the workload.
func (c *cluster) measureMove(name string, replace func()) measurement {
	began := time.Now()
	m := c.measure(name, func() {
		replace()
		c.await("the workload", time.Minute, func() error { return c.checkReadyPods(map[string]int{"web": 1}) })
	})

	c.timeline.with(c.running(controlPlane)[0], func(h *nodeHistory) {
		longest := summarize(h.samples[webTarget], began, began.Add(m.took)).longest
		c.figure(name+".workload-outage", "%.1fs", longest.length.Seconds())
	})
	return m
}
