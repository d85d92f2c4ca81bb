package kops

// releaseLine is what the latest patch of a release of kOps runs.
type releaseLine struct {
	patch int
	// oldestKubernetes is the minor version of OldestSupportedKubernetesVersion in upup/pkg/fi/cloudup/apply_cluster.go.
	oldestKubernetes int
	// cilium is the minor version of the default in pkg/model/components/cilium.go; 0 where it depends on Kubernetes.
	cilium int
}

// releaseLines has every release from [OldestReleaseWithUpgradePath] on. kOps has no check against skipping its own releases, only one against
// going back, for which there is --allow-kops-downgrade.
var releaseLines = map[Release]releaseLine{
	18: {3, 9, 0},
	19: {3, 11, 8},
	20: {3, 13, 9},
	21: {5, 15, 9},
	22: {6, 17, 10},
	23: {4, 18, 10},
	24: {5, 19, 11},
	25: {4, 20, 11},
	26: {6, 21, 12},
	27: {3, 22, 12},
	28: {7, 23, 13},
	29: {2, 24, 15},
	30: {4, 25, 15},
	31: {0, 25, 16},
	32: {4, 27, 16},
	33: {2, 27, 16},
	34: {3, 29, 18},
	35: {2, 29, 18},
	36: {3, 31, 18},
	37: {0, 32, 0},
}

// kubernetesPatches has the recommended patch of each minor version that a stage can have (v1.36.2:channels/stable). That
// recommends none for 1.10, which is from v1.18.3:docs/aws-china.md:9.
var kubernetesPatches = map[int]int{
	10: 12, 11: 10, 12: 10, 13: 12, 14: 10, 15: 12, 16: 15, 17: 17, 18: 20, 19: 16, 20: 15, 21: 14,
	22: 17, 23: 17, 24: 17, 25: 16, 26: 15, 27: 16, 28: 15, 29: 15, 30: 14, 31: 14, 32: 13,
}

// OldestKubernetes returns the minor version of Kubernetes below which a release updates no cluster; 0 if it is not known.
func OldestKubernetes(r Release) int { return releaseLines[r].oldestKubernetes }

// LatestPatch returns the number of the last patch of a release.
func LatestPatch(r Release) int { return releaseLines[r].patch }

// DefaultCilium returns the minor version of the Cilium that a release installs; 0 if it depends on Kubernetes.
func DefaultCilium(r Release) int { return releaseLines[r].cilium }

// RecommendedPatch returns the patch of Kubernetes 1.minor that kOps recommends; 0 if it is not known.
func RecommendedPatch(minor int) int { return kubernetesPatches[minor] }

// Runs reports whether a release of kOps updates clusters of Kubernetes 1.minor. Every release refuses a minor version above
// its own (v1.36.2:upup/pkg/fi/cloudup/apply_cluster.go:985).
func Runs(r Release, minor int) bool { return OldestKubernetes(r) <= minor && minor <= int(r) }

// testedUpgrades has the stages of an upgrade path that a test runs on an emulated AWS, with the patch of kOps that it can build.
// No patch of 1.29 can be built, so 1.28 stands in for it there, which does not count.
var testedUpgrades = map[Versions]string{
	{26, 26}: "1.26.4", {27, 27}: "1.27.1", {28, 28}: "1.28.6", {32, 30}: "1.32.1", {35, 31}: "1.35.1",
}

// TestedUpgrade returns the version of kOps with which a test runs the stage to some versions; empty if none does.
func TestedUpgrade(cloud string, to Versions) string {
	if cloud != aws {
		return ""
	}
	return testedUpgrades[to]
}
