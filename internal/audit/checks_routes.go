package audit

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

const noRoutes = "MU775"

// checkRoutes reports a cloud controller manager that gives new nodes no route. One that the spec names stays during the migration, and
// the default of the cluster's kOps returns with a rollback.
func checkRoutes(in Input, r *Report) {
	const subject = "spec.cloudControllerManager.image"

	image, version := in.cloudControllerImage(), in.LastKopsVersion()
	switch {
	case in.Spec.GetsNoRoutes(image, version) && image == "":
		f := r.addFinding(noRoutes, subject, "with kubenet, the cloud controller of kOps %s writes no route for a new node, "+
			"so the nodes that a rollback launches would have no pod network", version)
		f.Next = "set the image that has the fix: " + shell.Chain(in.editCluster(cluster.FixRoutesEdit()...), in.update()).String()

	case in.Spec.GetsNoRoutes(image, version):
		f := r.addFinding(noRoutes, subject, "with kubenet, the cloud controller %s writes no route for a new node, so no new node would have a pod network",
			humanize.Line(image))
		f.Next = "set the image that has the fix: " + shell.Chain(in.editCluster(cluster.FixRoutesEdit()...), in.update()).String()

	case in.awaitsRouteFix():
		f := r.addFinding(noRoutes, subject, "the cloud controller that runs writes no route for a new node, and Terraform would update it only after the workers")
		f.Next = "apply the spec first: " + in.update().String()
	}
}

func (in Input) cloudControllerImage() string {
	return in.Manifest.Spec.Cluster.At("cloudControllerManager", "image").Text()
}

// awaitsRouteFix reports whether the spec has the fix, and the first new workers would come before the update that applies it.
func (in Input) awaitsRouteFix() bool {
	applied := in.Inspection.LastUpdate.Completed
	if in.ViaKops || applied == nil || !in.Spec.NeedsCloudRoutes() {
		return false
	}

	return kops.ImageWritesNoRoutes(applied.CloudControllerImage())
}

// RouteBlockersOfGossip says why a return to gossip would leave new nodes without a route. Behind an NLB, that return takes a kOps
// without hybrid mode.
func (in Input) RouteBlockersOfGossip() []string {
	release := in.migrationRelease()
	if in.Spec.API.LoadBalancer != nil && !in.Spec.HasClassicClass() {
		release = kops.WorkersAlwaysGossip.Last()
	}
	if !in.Spec.GetsNoRoutes(in.cloudControllerImage(), release.String()) {
		return nil
	}

	return []string{"with kubenet, the cloud controller would write no route for a new node after a return to gossip (" + noRoutes + "); " +
		"set the image that has the fix: " + in.editCluster(cluster.FixRoutesEdit()...).String()}
}
