//go:build linux

package e2e

import "slices"

// rollBackFromTheMiddle rolls back once all workers are replaced, and the control plane is not.
func rollBackFromTheMiddle(c *cluster) {
	c.rollBackAfter(slices.Index(c.plan("none"), "roll-workers")+1, 0)
}

// rollBackFromTheLastStep rolls back right before the old launch template versions are deleted.
func rollBackFromTheLastStep(c *cluster) {
	c.rollBackAfter(slices.Index(c.plan("none"), "scrub"), c.controlPlaneNodes)
}

func (c *cluster) rollBackAfter(steps, controlPlaneNodes int) {
	c.wantUndisturbed(c.measure("forward", func() { c.runUntil(steps) }), controlPlaneNodes, len(c.workerImages))
	c.wantUndisturbed(c.measure("rollback", c.rollBack), controlPlaneNodes, len(c.workerImages))
	c.wantRolledBack(0)
}

func (c *cluster) rollBack() {
	c.follow(c.reconcile("rollback", "--wait", "--kops-before", kops135), c.approveAll)
}

// wantRolledBack checks that the cluster is kOps 1.35's again, and that its gossip works: the workers find a new control-plane node.
func (c *cluster) wantRolledBack(neverReplaced int) {
	c.awaitHealthy(kops135)
	c.wantProtokubeOn(controlPlane, worker)
	c.wantConverged(kops135, neverReplaced)
	if err := c.replaceControlPlaneNode(); err != nil {
		c.Errorf("after the rollback: %v", err)
	}
}
