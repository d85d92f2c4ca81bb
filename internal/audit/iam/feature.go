package iam

import "slices"

// Feature is an option of a cluster's spec for which its nodes need permissions. Its value is a description for
// messages.
type Feature string

// The features, with the fields that switch them on.
const (
	Registry      Feature = "ECR access"                           // iam.allowContainerRegistry
	RegistryCache Feature = "the ECR pull-through cache"           // containerd.useECRCredentialsForMirrors
	AmazonVPC     Feature = "the Amazon VPC CNI"                   // networking.amazonvpc
	CiliumENI     Feature = "Cilium in ENI mode"                   // networking.cilium.ipam: eni
	Calico        Feature = "Calico"                               // networking.calico, unless awsSrcDstCheck is DoNothing
	KubeRouter    Feature = "kube-router"                          // networking.kuberouter
	Kindnet       Feature = "kindnet"                              // networking.kindnet
	Kubenet       Feature = "kubenet"                              // networking.kubenet
	IPv6          Feature = "IPv6"                                 // nonMasqueradeCIDR
	WarmPools     Feature = "warm pools"                           // warmPool with enableLifecycleHook, of workers
	WarmServers   Feature = "warm pools of API servers"            // the same, of API servers
	Nvidia        Feature = "Nvidia GPUs"                          // containerd.nvidiaGPU, of the cluster or a group
	Encryption    Feature = "encryption of Secrets"                // encryptionConfig
	Termination   Feature = "the node termination handler's queue" // nodeTerminationHandler, unless it is switched off
	Snapshots     Feature = "volume snapshots"                     // snapshotController
	Balancers     Feature = "the AWS load balancer controller"     // awsLoadBalancerController
	WAF           Feature = "WAF of load balancers"                // its enableWAF
	WAFv2         Feature = "WAFv2 of load balancers"              // its enableWAFv2
	Shield        Feature = "Shield of load balancers"             // its enableShield
	ManagedGroups Feature = "security groups of load balancers"    // cloudConfig.nlbSecurityGroupMode: Managed
	FloatingIPs   Feature = "floating IPs for the control plane"   // a group's hook [FloatingIPHook]
)

// Spec is what a cluster's spec says about the permissions of its nodes.
type Spec struct {
	// Read is true if the spec was read: a feature that On lacks is then off, and otherwise unknown.
	Read bool
	On   []Feature
	// ServiceAccounts: add-ons have their own roles (spec.iam.useServiceAccountExternalPermissions).
	ServiceAccounts bool
	// Zone is the ID of the hosted zone; empty if the spec gives none, or its name.
	Zone string
	// Stores are the places of keys and secrets outside the cluster's configuration, as BUCKET/PATH.
	Stores []string
	// Etcd are the places of the backups of each etcd cluster, as BUCKET/PATH; for those where kOps puts them by itself,
	// the name of the etcd cluster. Empty: main and events.
	Etcd []string
}

// With returns the spec with more features on.
func (s Spec) With(more ...Feature) Spec {
	s.On = append(slices.Clone(s.On), more...)
	slices.Sort(s.On)
	s.On = slices.Compact(s.On)
	return s
}

// truth is a three-valued truth value, since the spec may not have been read.
type truth uint8

const (
	no truth = iota
	maybe
	yes
)

// hasAny reports whether one of some features is on.
func (s Spec) hasAny(features []Feature) truth {
	switch {
	case slices.ContainsFunc(features, func(f Feature) bool { return slices.Contains(s.On, f) }):
		return yes
	case s.Read:
		return no
	case slices.Contains(features, Termination):
		return yes // it is on unless the spec switches it off
	}
	return maybe
}
