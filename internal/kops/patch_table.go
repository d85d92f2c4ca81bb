package kops

import "slices"

// A Patch is what Muster knows of one version of kOps.
type Patch struct {
	// Version is such as 1.36.2.
	Version string
	// etcd has the newest patch of each minor version of etcd, separated by spaces. kOps takes the older patches too
	// (pkg/model/components/etcd.go).
	etcd string
	// The default versions of add-ons (the images in upup/models/cloudup/resources/addons).
	calico, amazonVPC, kubeRouter, flannel, certManager string
	faults                                              Fault
	// isTested says that the tests of migrations run this version.
	isTested bool
}

// patches has every version of [Releases], oldest first. CONTRIBUTING.md says how to add one.
var patches = []Patch{
	// kOps, etcd, Calico, Amazon VPC CNI, kube-router, flannel, cert-manager, faults, tested
	{"1.34.0", "3.5.23 3.6.5", "3.30.3", "1.20.2", "2.5.0", "0.27.4", "1.12.10", faultsBefore136, false},
	{"1.34.1", "3.5.24 3.6.5", "3.30.3", "1.20.2", "2.5.0", "0.27.4", "1.12.10", faultsBefore136, false},
	{"1.34.2", "3.5.25 3.6.6", "3.30.3", "1.20.5", "2.5.0", "0.27.4", "1.12.10", faultsBefore136, false},
	{"1.34.3", "3.5.30 3.6.11", "3.30.3", "1.20.5", "2.5.0", "0.27.4", "1.12.10", faultsBefore136, false},
	{"1.35.0", "3.5.25 3.6.6", "3.31.3", "1.21.1", "2.7.1", "0.27.4", "1.19.2", faultsBefore136, false},
	{"1.35.1", "3.5.30 3.6.11", "3.31.3", "1.21.1", "2.7.1", "0.27.4", "1.19.2", faultsBefore136, true},
	{"1.35.2", "3.5.31 3.6.12", "3.31.3", "1.21.1", "2.7.1", "0.27.4", "1.19.5", faultsBefore136, false},
	{"1.36.0", "3.5.31 3.6.12", "3.31.3", "1.21.2", "2.10.0", "0.27.4", "1.19.5", faultsOf1361 | DropsAuthenticatorSettings, false},
	{"1.36.1", "3.5.31 3.6.12", "3.31.3", "1.21.2", "2.10.0", "0.27.4", "1.19.5", faultsOf1361, false},
	{"1.36.2", "3.5.31 3.6.12", "3.31.3", "1.21.2", "2.10.0", "0.27.4", "1.19.5", faultsOf1362, true},
	{"1.36.3", "3.5.35 3.6.16", "3.32.3", "1.21.2", "2.10.0", "0.27.4", "1.21.3", faultsOf1363, true},
	{"1.37.0", "3.5.35 3.6.16 3.7.3", "3.32.3", "1.23.2", "2.12.0", "0.28.9", "1.21.3", faultsOf1363, true},
}

// A Fault is a defect of some versions of kOps. Several are joined with |.
type Fault uint

// The faults that Muster's decisions depend on. The numbers are those of kOps's issues and pull requests.
const (
	// DropsAuthenticatorSettings: the add-on aws-iam-authenticator lacks the spec's settings (18619).
	DropsAuthenticatorSettings Fault = 1 << iota
	// IgnoresPrimaryInterface: systemd-networkd can ignore a node's primary network interface (18642).
	IgnoresPrimaryInterface
	// ReadsHetznerDatacenter: kOps reads a field that Hetzner's API no longer has (18638).
	ReadsHetznerDatacenter
	// InstallsRouteBug: from Kubernetes 1.34 on, AWS's cloud controller manager has the bug of [RouteBugURL].
	InstallsRouteBug
	// MissesMirrorPaths: containerd appends /v2 to the path of a registry's mirror, for want of override_path.
	MissesMirrorPaths
	// TerraformLacksAddresses: the generated user data of workers lacks the NLB's addresses (18789).
	TerraformLacksAddresses
	// PrunesKarpenterObjects: an update of some instance groups deletes the NodePools of the others (commit b46b37c231).
	PrunesKarpenterObjects
	// TakesOneDNSServer: nodeup writes a list in kubelet.clusterDNS as one address (19046).
	TakesOneDNSServer
	// EtcdNamesNeedGossip: with the feature flag APIServerNodes, etcd-manager cannot resolve its etcd in DNS mode None (19170).
	EtcdNamesNeedGossip
)

// The faults that several versions share.
const (
	faultsBefore136 = ReadsHetznerDatacenter | InstallsRouteBug | EtcdNamesNeedGossip
	faultsOf1361    = faultsOf1362 | IgnoresPrimaryInterface | ReadsHetznerDatacenter | InstallsRouteBug
	faultsOf1362    = faultsOf1363 | MissesMirrorPaths | TerraformLacksAddresses | PrunesKarpenterObjects
	faultsOf1363    = TakesOneDNSServer | EtcdNamesNeedGossip
)

// Has reports whether the patch has a fault.
func (p Patch) Has(f Fault) bool { return p.faults&f != 0 }

// Release returns the release line of the patch.
func (p Patch) Release() Release { return Release(parseSemver(p.Version)[1]) }

// PatchOf returns the facts of a version. A version that Muster does not know gets those of the nearest known one, in its own release if
// possible. A release without a patch number gets those of its first patch, and any other text those of [AssumedRelease].
func PatchOf(version string) Patch {
	release, err := ParseAnyRelease(version)
	switch {
	case err != nil:
		return PatchOf(AssumedRelease.LatestVersion())
	case release.TooNew():
		return patches[len(patches)-1]
	}

	var nearest Patch
	for _, p := range patches {
		isFirst := nearest.Version == "" && p.Release() >= release
		isReached := p.Release() == release && release.patchOf(p.Version) <= release.patchOf(version)
		if isFirst || isReached {
			nearest = p
		}
	}
	return nearest
}

// IsKnown reports whether Muster has the facts of this very version.
func IsKnown(version string) bool {
	return slices.Equal(parseSemver(version), parseSemver(PatchOf(version).Version))
}

// IsTested reports whether the tests of migrations run this very version.
func IsTested(version string) bool { return IsKnown(version) && PatchOf(version).isTested }

// IsOlder reports whether a and b are versions of kOps, and a came before b.
func IsOlder(a, b string) bool {
	first, second := parseSemver(a), parseSemver(b)
	return first != nil && second != nil && slices.Compare(first, second) < 0
}

// VersionOr returns chosen if that is a version of the release, and otherwise [Release.VersionAfter].
func (r Release) VersionOr(chosen, last string) string {
	if release, err := ParseAnyRelease(chosen); err == nil && release == r {
		return chosen
	}
	return r.VersionAfter(last)
}
