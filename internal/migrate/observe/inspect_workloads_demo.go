//go:build demo

package observe

import "context"

// inspectWorkloads would need Kubernetes's libraries, which take long to compile.
func (c *Cluster) inspectWorkloads(context.Context, Sources) {
	c.addInspectionGap("PodDisruptionBudgets and cluster validation", "this muster was built by make demo; make build builds all of it")
}
