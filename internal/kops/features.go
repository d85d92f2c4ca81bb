package kops

import (
	"fmt"
	"math"
)

// A Feature is a behavior that a range of releases has.
type Feature struct{ first, last Release }

func featureSince(r Release) Feature { return Feature{r, math.MaxInt} }
func featureUntil(r Release) Feature { return Feature{math.MinInt, r} }

// The differences between releases that Muster's decisions depend on. Packages audit/iam and cluster/upgrade have their own
// tables of permissions and spec fields, in which each row names its releases.
var (
	// DNS modes and load balancers.
	Gossip              = featureUntil(Release136)        // runs gossip clusters; later releases refuse them and their spec fields
	Hybrid              = Feature{Release136, Release136} // workers behind a suitable load balancer do not gossip; Muster migrates with it
	WorkersAlwaysGossip = featureUntil(Release135)        // the DNS mode hybrid does not exist yet
	ClassicLoadBalancer = featureUntil(Release136)        // AWS clusters may have a classic load balancer

	// Nodes.
	ControlPlaneSeedsOnly   = featureSince(Release136) // protokube uses only control-plane nodes as gossip seeds
	ControllerHealthz       = featureSince(Release136) // kops-controller serves /healthz
	CertsWithoutBalancerIPs = featureSince(Release136) // on some clouds, the control plane's certificates lack the load balancer's addresses
	TriesAllConfigServers   = featureSince(Release137) // nodeup tries the next kops-controller if the first fails
	OldNodeup               = featureUntil(Release135) // nodeup needs IAM permissions that later releases remove
	NodeupPermissionsOf136  = featureUntil(Release136) // nodeup and etcd-manager keep the IAM permissions that 1.37 removes
	ExportsCloudCredentials = featureUntil(Release136) // control-plane nodes get the cloud's credentials in their environment

	// Components.
	DefaultsToContainerd21 = featureSince(Release134) // with Kubernetes 1.32 and later
	RequiresContainerd21   = featureSince(Release137) // whatever the spec pins
	ImageVolumes           = featureSince(Release137) // control-plane nodes need image volumes
	CustomEtcdImage        = featureSince(Release137) // an etcd cluster may run any version from the user's image
	ObjectStoreRepository  = featureSince(Release137) // assets.fileRepository may be an object store
	KarpenterObjects       = featureSince(Release136) // kOps generates Karpenter's EC2NodeClasses and NodePools
	ReconcileCommand       = featureSince(31)         // kops reconcile exists
	PeerCompatibleFlags    = featureSince(28)         // muster-peer knows protokube's flags
)

// Has reports whether the release has a feature.
func (r Release) Has(f Feature) bool { return f.first <= r && r <= f.last }

// First returns the release that introduced the feature.
func (f Feature) First() Release { return f.first }

// Last returns the last release that has the feature.
func (f Feature) Last() Release { return f.last }

// BundledEtcd returns the newest patch of each minor version of etcd that a release has. It takes the older patches too
// (v1.36.2 and v1.37.0:pkg/model/components/etcd.go:32).
func BundledEtcd(r Release) [][3]int {
	if r >= Release137 {
		return [][3]int{{3, 5, 35}, {3, 6, 16}, {3, 7, 3}}
	}
	return [][3]int{{3, 5, 31}, {3, 6, 12}}
}

// TagsInterfaces reports whether the launch templates of a kOps version tag network interfaces
// (v1.34.2:upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go:125). If unknown, true: step serve checks it.
func TagsInterfaces(version string) bool {
	var minor, patch int
	if _, err := fmt.Sscanf(version, "1.%d.%d", &minor, &patch); err != nil {
		return true
	}
	return minor > 34 || minor == 34 && patch >= 2
}
