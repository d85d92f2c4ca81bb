package kops

import (
	"regexp"
	"slices"
	"strings"
)

// BundledEtcd returns the newest patch of each minor version of etcd that a version of kOps has. It takes the older patches too.
func (p Patch) BundledEtcd() []string { return strings.Fields(p.etcd) }

// LacksEtcd reports whether a version of etcd is known to be newer than those of a kOps version.
func LacksEtcd(kopsVersion, etcd string) bool {
	newest := NewestEtcdPatch(etcd, PatchOf(kopsVersion).BundledEtcd())
	return IsKnown(kopsVersion) && newest != "" && parseSemver(newest)[2] < parseSemver(etcd)[2]
}

// NewestEtcdPatch returns the newest of some versions that has the same minor version as etcd; "" if none has.
func NewestEtcdPatch(etcd string, versions []string) (newest string) {
	want := parseSemver(etcd)
	for _, version := range versions {
		if v := parseSemver(version); v.hasMinorOf(want) && (newest == "" || v[2] > parseSemver(newest)[2]) {
			newest = version
		}
	}
	return newest
}

var etcdDirectory = regexp.MustCompile(`/opt/etcd-v\d+\.\d+\.\d+`)

// EtcdVersionsIn returns the versions that an etcd-manager can start, given the text of its pod. kOps provides each in a directory
// (v1.36.2:pkg/model/components/etcdmanager/model.go, buildPod). The result is empty for a pod that runs a custom image of etcd.
func EtcdVersionsIn(pod string) (versions []string) {
	for _, directory := range etcdDirectory.FindAllString(pod, -1) {
		versions = append(versions, strings.TrimPrefix(directory, "/opt/etcd-v"))
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}
