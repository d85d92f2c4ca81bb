package kops

import (
	"fmt"
	"strings"
)

// A Feature is a behavior that a range of releases has. A bound of 0 is open, so all releases have the zero Feature.
type Feature struct{ first, last Release }

func featureSince(r Release) Feature { return Feature{first: r} }
func featureUntil(r Release) Feature { return Feature{last: r} }

// After returns the behavior that replaces a feature: that of all releases after its last one.
func After(f Feature) Feature { return featureSince(f.last + 1) }

// The differences between releases that Muster's decisions depend on.
var (
	// DNS modes and load balancers.
	Gossip              = featureUntil(Release136)        // runs gossip clusters; later releases refuse them and their spec fields
	Hybrid              = Feature{Release136, Release136} // workers behind a suitable load balancer do not gossip
	WorkersAlwaysGossip = featureUntil(Release135)        // the DNS mode hybrid does not exist yet
	ClassicLoadBalancer = featureUntil(Release136)        // AWS clusters may have a classic load balancer

	// TerraformHasAddresses: the generated user data has the NLB's addresses, if that exists (pull request 18789).
	TerraformHasAddresses = featureSince(Release137)

	// Nodes.
	ControlPlaneSeedsOnly   = featureSince(Release136) // protokube uses only control-plane nodes as gossip seeds
	ControllerHealthz       = featureSince(Release136) // kops-controller serves /healthz
	CertsWithoutBalancerIPs = featureSince(Release136) // on some clouds, the control plane's certificates lack the load balancer's addresses
	TriesAllConfigServers   = featureSince(Release137) // nodeup tries the next kops-controller if the first fails
	ExportsCloudCredentials = featureUntil(Release136) // control-plane nodes get the cloud's credentials in their environment
	SetsInotifyWatches      = featureUntil(Release135) // nodeup sets KeptSysctl

	// Components.
	RequiresContainerd21  = featureSince(Release137) // whatever the spec pins
	ImageVolumes          = featureSince(Release137) // control-plane nodes need image volumes
	CustomEtcdImage       = featureSince(Release137) // an etcd cluster may run any version from the user's image
	ObjectStoreRepository = featureSince(Release137) // assets.fileRepository may be an object store
	KarpenterObjects      = featureSince(Release136) // kOps generates Karpenter's EC2NodeClasses and NodePools
	ReconcileCommand      = featureSince(31)         // kops reconcile exists
	HoldsBackKubelets     = featureSince(31)         // an update gives workers the version that the control plane runs (v1.31.0:cmd/kops/update_cluster.go:353)
	PeerCompatibleFlags   = featureSince(28)         // muster-peer knows protokube's flags
	ControlPlaneTag       = featureSince(26)         // resources are tagged k8s.io/role/control-plane, and not only k8s.io/role/master
	EditSetFlag           = featureSince(27)         // kops edit has --set, without a feature flag (v1.26.6:cmd/kops/edit_cluster.go)
	editFlags             = featureSince(22)         // kops edit has --set and --unset, at first behind the feature flag SpecOverrideFlag
	editSetsMaps          = featureSince(29)         // its --set can add an entry to a map (v1.29.0:util/pkg/reflectutils/access.go:145)
	setCommand            = Feature{20, 21}          // kops set can set any field of the cluster and of an instance group
	SSMImages             = featureSince(26)         // spec.image may name an SSM parameter; 1.25 has that from 1.25.3 on
	AmazonVPCOnUbuntu2204 = featureSince(29)         // the Amazon VPC CNI works there (v1.36.2:docs/releases/1.28-NOTES.md:37)
	RefusesFlannel        = Feature{28, 31}          // with Kubernetes 1.28 and later (v1.31.0:pkg/apis/kops/validation/validation.go:1146)
	// NoGossipJoinOnGCE: a gossip worker on GCE gets no address of kops-controller (commit 0be02417df). 1.34.3 and 1.35.1 have the fix
	// (pull request 18307).
	NoGossipJoinOnGCE = Feature{29, 33}

	// IAM permissions (pkg/model/iam/iam_builder.go). Package audit/iam has their statements.
	OldNodeup                    = featureUntil(Release135)        // nodeup needs permissions that later releases remove
	NodeupPermissionsOf136       = featureUntil(Release136)        // nodeup and etcd-manager keep the permissions that 1.37 removes
	UnconditionalKMSUse          = featureUntil(Release135)        // nodes may use KMS keys directly, not only through EC2 and S3
	UnconditionalKMSGrants       = featureUntil(Release136)        // nodes may create KMS grants for any principal
	UnconditionalSourceDestCheck = featureUntil(Release136)        // CNIs may modify instances without the cluster's tag
	ControlPlaneEditsHostedZone  = featureUntil(Release136)        // even if dns-controller has a role of its own
	CloudControllerReadsTopology = featureSince(Release134)        // and reads and changes the attributes of target groups
	EBSDriverWithoutCloning      = featureUntil(Release135)        // the EBS CSI driver cannot copy volumes yet
	EBSDriverRestoresByTag       = featureSince(Release134)        // the EBS CSI driver may restore snapshots with the cluster's tag
	IngressCapacityReservations  = featureSince(Release134)        // the load balancer controller manages them, and listener attributes
	IngressRulePrioritiesByTag   = Feature{Release134, Release134} // it may reorder only rules with the cluster's tag
	AmazonVPCReadsSubnets        = featureSince(Release135)        // the Amazon VPC CNI picks the subnet of a network interface
	AmazonVPCReadsSecurityGroups = featureSince(Release137)        // and its security groups
	CiliumReadsPeerings          = featureUntil(33)                // the Cilium operator reads VPC peerings instead of route tables
)

// Has reports whether the release has a feature.
func (r Release) Has(f Feature) bool { return (f.first == 0 || f.first <= r) && !f.EndedBefore(r) }

// EndedBefore reports whether the feature was removed in release r or an earlier one.
func (f Feature) EndedBefore(r Release) bool { return f.last != 0 && f.last < r }

// First returns the release that introduced the feature.
func (f Feature) First() Release { return f.first }

// Last returns the last release that has the feature.
func (f Feature) Last() Release { return f.last }

// FirstWithNone returns the first release that has DNS mode None on a cloud (validateTopology in
// pkg/apis/kops/validation/validation.go of v1.26.0, v1.27.0 and v1.28.0).
func FirstWithNone[Cloud ~string](c Cloud) Release {
	switch c {
	case digitalOcean, scaleway:
		return 27
	case azure:
		return 28
	}
	return 26
}

// DefaultsToContainerd21 reports whether nodes get containerd 2.1 or later unless the spec chooses a version
// (v1.34.0:pkg/model/components/containerd.go).
func (v Versions) DefaultsToContainerd21() bool { return v.Kops >= Release134 && v.Kubernetes >= 32 }

// TagsInterfaces reports whether the launch templates of a kOps version tag network interfaces
// (v1.34.2:upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go:125). If unknown, true: step serve checks it.
func TagsInterfaces(version string) bool {
	var minor, patch int
	if _, err := fmt.Sscanf(version, "1.%d.%d", &minor, &patch); err != nil {
		return true
	}
	return minor > 34 || minor == 34 && patch >= 2
}

// CiliumMountsHosts reports whether a kOps version mounts the node's /etc/hosts into Cilium's pods. Only 1.35 from 1.35.2 on
// does; 1.36 does not.
func CiliumMountsHosts(version string) bool {
	var patch int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "1.35.%d", &patch)
	return err == nil && patch >= 2
}

// LimitsControlPlaneBackOff reports whether the kubelet of a control-plane node restarts a container within a minute, with a minor version
// of Kubernetes (v1.35.1:nodeup/pkg/model/kubelet.go:697, and v1.36.2:nodeup/pkg/model/kubelet.go:761).
func LimitsControlPlaneBackOff(kubernetes int) bool { return kubernetes >= 35 }
