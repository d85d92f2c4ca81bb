package kops

import (
	"slices"
	"strconv"
)

// Since July 2026, a server in Hetzner's API has no field datacenter (https://docs.hetzner.cloud/changelog#2026-07-01-removing-datacenters).
// This file has what that means for the versions of kOps that read it.

func readsDatacenter(version string) bool {
	_, err := ParseAnyRelease(version)
	return err == nil && PatchOf(version).Has(ReadsHetznerDatacenter)
}

// MarksEveryServer reports whether each update by a version of kOps labels all servers of an instance group as needing an update, also
// new ones. On Hetzner it compares the datacenter, and the name of the image, which a snapshot lacks
// (v1.36.2:upup/pkg/fi/cloudup/hetznertasks/servergroup.go:119).
func MarksEveryServer[Cloud ~string](c Cloud, version, image string) bool {
	_, notAnID := strconv.ParseUint(image, 10, 64)
	return c == hetzner && (notAnID == nil || readsDatacenter(version))
}

// StartsNoControlPlane reports whether a new control-plane node of a gossip cluster fails with a version of kOps, or may because the version
// is unknown. Without the datacenter protokube exits (v1.36.1:protokube/pkg/protokube/hetzner_volume.go), and before kOps 1.35.2 so does
// etcd-manager (https://github.com/kubernetes-sigs/etcd-manager/issues/79).
func StartsNoControlPlane[Cloud ~string](c Cloud, version string) bool {
	return c == hetzner && (version == "" || readsDatacenter(version))
}

// InitializesNoNode reports whether the cloud controller manager that a version of kOps installs by default crashes on every new Node. Hetzner's
// does before v1.30.1 (see the notes of that release), which came with kOps 1.34.3 and 1.35.1.
func InitializesNoNode[Cloud ~string](c Cloud, version string) bool {
	return c == hetzner && slices.Contains([]string{"1.34.0", "1.34.1", "1.34.2", "1.35.0"}, version)
}
