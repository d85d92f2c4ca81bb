package kops

import (
	"regexp"
	"strconv"
)

// With kubenet, AWS's cloud controller manager writes a route to each node's pods. Some versions fail to list the routes once two exist, and
// so write no more. This file says which, and where kOps installs them.

const (
	// RouteBugURL describes the bug.
	RouteBugURL = "https://github.com/kubernetes/cloud-provider-aws/issues/1351"
	// FixedCloudController has the fix. kOps 1.36.2 installs it with every version of Kubernetes
	// (v1.36.2:pkg/model/components/awscloudcontrollermanager.go:75).
	FixedCloudController = "registry.k8s.io/provider-aws/cloud-controller-manager:v1.36.1"
)

// firstPatchWithRoutes has the first fixed patch of each minor version that has the bug (k8s.io/cloud-provider-aws,
// pkg/providers/v1/describe_instance_batch.go).
var firstPatchWithRoutes = map[string]int{"34": 4, "35": 3, "36": 1}

// officialCloudController matches an official version in any registry. Another tag, or only a digest, may be a build with the fix.
var officialCloudController = regexp.MustCompile(`(?:^|/)cloud-controller-manager:v1\.(\d+)\.(\d+)(?:@|$)`)

// ImageWritesNoRoutes reports whether an image of AWS's cloud controller manager is known to have the bug.
func ImageWritesNoRoutes(image string) bool {
	match := officialCloudController.FindStringSubmatch(image)
	if match == nil {
		return false
	}

	patch, err := strconv.Atoi(match[2])
	return err == nil && patch < firstPatchWithRoutes[match[1]]
}

// WritesNoRoutes reports whether the cloud controller manager has the bug if a version of kOps updates a cluster. image is
// spec.cloudControllerManager.image, and kubernetes a minor version.
//
// From Kubernetes 1.34 on, the default of kOps 1.34.0 to 1.36.1 is v1.34.0 (pkg/model/components/awscloudcontrollermanager.go).
func WritesNoRoutes(image, version string, kubernetes int) bool {
	if image != "" {
		return ImageWritesNoRoutes(image)
	}

	release, err := ParseAnyRelease(version)
	if err != nil || kubernetes < 34 {
		return false
	}

	if version == release.String() {
		version = release.LatestVersion()
	}
	return !release.TooOld() && PatchOf(version).Has(InstallsRouteBug)
}
