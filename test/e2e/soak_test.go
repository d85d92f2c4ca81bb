//go:build linux

package e2e

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/test/e2e/aws"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// withFourWorkers has a soak that outlasts the first crash of [lateCrash]. Each crash begins the soak again.
var withFourWorkers = clusterSpec{controlPlaneNodes: 1, workerImages: slices.Repeat([]image{debian12}, 4), soak: 2 * lateCrashAfter}

// surviveALateCrash migrates with the application of late_crash_test.go on the last worker. Only the soak keeps an old worker for it.
func surviveALateCrash(c *cluster) {
	c.aws.SetDelays(aws.Delays{}) // they would only lengthen the steps before and after the workers' replacement
	laptop, old := c.newDesk("laptop"), c.running(worker)
	slices.SortFunc(old, func(a, b *vpc.Instance) int { return strings.Compare(b.ID, a.ID) })
	laptop.installLateCrash(old)
	crashes := c.watchLateCrash(old)

	m := c.measure("migrate", func() {
		term := laptop.migrate()
		laptop.expectLateCrashPutBack(term, crashes)
		laptop.answerToTheEnd(term, laptop.validateIfAsked)
	})

	m.replaced -= c.countDiscardedWorkers()
	c.wantUndisturbed(m, c.controlPlaneNodes, len(c.workerImages))
	c.wantNoTemporaryPods()
	c.must(c.checkReadyPods(map[string]int{lateCrash: 1}))
	c.wantMigrated()
}

// countDiscardedWorkers counts the workers that were terminated before they were ever Ready. A stop does that to successors that still boot.
func (c *cluster) countDiscardedWorkers() (discarded int) {
	for _, i := range c.network.Instances() {
		c.timeline.with(i, func(h *nodeHistory) {
			wasReady := h.isReady || len(h.notReady) > 0
			discarded += count(i.Role == worker && !i.Running() && !wasReady)
		})
	}

	return discarded
}
