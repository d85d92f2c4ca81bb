//go:build linux

package e2e

import "strings"

// followKopsGuide migrates without Muster, by kOps's docs/gossip.md, for comparison with one-command-3. What the nodes
// experience is reported and not judged.
func followKopsGuide(c *cluster) {
	c.measure("none", c.runKopsGuide)
	c.wantWithoutGossip(kops136)
}

// followKopsGuideTo137 then upgrades kOps, for comparison with then-1.37-3 and direct-1.37-3.
func followKopsGuideTo137(c *cluster) {
	c.installKops(kops137)
	c.measure("none", c.runKopsGuide)
	c.measure("upgrade", func() { c.run(kops137, "reconcile", "cluster", "--yes") })
	c.wantWithoutGossip(kops137)
}

func (c *cluster) runKopsGuide() {
	c.run(kops136, "reconcile", "cluster", "--yes")
	c.run(kops136, "edit", "cluster", "--set=spec.networking.topology.dns=None")
	c.run(kops136, "reconcile", "cluster", "--yes")
}

// injectFaultsIntoKopsGuide injects the sweep's faults after the first update of the guide's first kops reconcile, which
// is where the cluster is until its control plane has been replaced.
func injectFaultsIntoKopsGuide(c *cluster) {
	c.run(kops136, "update", "cluster", "--instance-group-roles=control-plane,apiserver", "--yes")
	for _, o := range c.injectFaults() {
		c.logOutcome("after the first update", o)
		c.figure(strings.ReplaceAll(o.fault, " ", "-")+".recovered", "%t", o.err == nil)
	}
}
