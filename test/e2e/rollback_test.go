//go:build linux

package e2e

import (
	"slices"
	"strings"
)

func rollBackFromTheCanary(c *cluster) {
	c.launchCanaryAndRollBack()
	c.wantRolledBack()
}

// launchCanaryAndRollBack rolls back while the canary runs beside all old workers. It is then the only instance to be terminated.
func (c *cluster) launchCanaryAndRollBack() {
	steps, old := slices.Index(c.plan("none"), "canary")+1, c.running(worker)
	c.wantUndisturbed(c.measure("forward", func() { c.runUntil(steps) }), 0, 0)
	c.wantUndisturbed(c.measure("rollback", c.rollBack), 0, 1)

	if now := c.running(worker); !slices.Equal(now, old) {
		c.Errorf("the rollback has left %d workers, and not the %d old ones", len(now), len(old))
	}
}

// rollBackFromTheMiddle rolls back once all workers are replaced, and the control plane is not.
func rollBackFromTheMiddle(c *cluster) {
	c.rollBackAfter(slices.Index(c.plan("none"), "roll-workers")+1, 0, len(c.workerImages))
}

// rollBackFromTheLastStep rolls back right before the old launch template versions are deleted.
func rollBackFromTheLastStep(c *cluster) {
	c.rollBackAfter(slices.Index(c.plan("none"), "scrub"), c.controlPlaneNodes, len(c.workerImages))
}

func (c *cluster) rollBackAfter(steps, controlPlaneNodes, workers int) {
	c.wantUndisturbed(c.measure("forward", func() { c.runUntil(steps) }), controlPlaneNodes, workers)
	c.wantUndisturbed(c.measure("rollback", c.rollBack), controlPlaneNodes, workers)
	c.wantRolledBack()
}

func (c *cluster) rollBack() {
	c.follow(c.changingCommand("rollback", "--wait", "--kops-before", c.oldKops()), func(line string) {
		c.approveAll(line)
		c.wantNoNodeLeft(line)
	})
}

// wantNoNodeLeft checks a line of a rollback's output.
func (c *cluster) wantNoNodeLeft(line string) {
	if strings.HasPrefix(line, "To replace each anyway: ") {
		c.Error("the rollback has left nodes to kops rolling-update")
	}
}

// wantRolledBack checks that the cluster is that of its first kOps again, and that its gossip works: the workers find a new control-plane node.
func (c *cluster) wantRolledBack() {
	c.awaitHealthy(c.oldKops())
	if c.hybrid {
		c.wantProtokubeOn(controlPlane)
	} else {
		c.wantProtokubeOn(controlPlane, worker)
	}
	c.wantConverged(c.oldKops())
	c.disturb(func() {
		if err := c.replaceControlPlaneNode(); err != nil {
			c.Errorf("after the rollback: %v", err)
		}
	})
}
