package cluster

import "github.com/muster-dev/muster/internal/kops"

// NeedsCloudRoutes reports whether pods are reached through routes that AWS's cloud controller manager writes
// (v1.36.2:pkg/model/components/awscloudcontrollermanager.go:61).
func (c *Cluster) NeedsCloudRoutes() bool { return c.Cloud == AWS && c.Networking == "kubenet" }

// GetsNoRoutes reports whether the pods of a new node would get no route after an update by a version of kOps. image is
// spec.cloudControllerManager.image.
func (c *Cluster) GetsNoRoutes(image, kopsVersion string) bool {
	minor, _ := c.KubernetesMinor() // an unknown version is a finding of its own
	return c.NeedsCloudRoutes() && kops.WritesNoRoutes(image, kopsVersion, minor)
}

// FixRoutesEdit returns the flags of kops edit cluster that choose a cloud controller manager which writes those routes.
func FixRoutesEdit() []string {
	return []string{"--set", "spec.cloudControllerManager.image=" + kops.FixedCloudController}
}
