package kops

import (
	"regexp"
	"slices"
	"strings"
)

// newestEtcd has the newest etcd 3.5 and 3.6 of each kOps that a rollback may use (pkg/model/components/etcd.go at each tag).
var newestEtcd = map[string][]string{
	"1.34.0": {"3.5.23", "3.6.5"},
	"1.34.1": {"3.5.24", "3.6.5"},
	"1.34.2": {"3.5.25", "3.6.6"},
	"1.34.3": {"3.5.30", "3.6.11"},
	"1.35.0": {"3.5.25", "3.6.6"},
	"1.35.1": {"3.5.30", "3.6.11"},
	"1.35.2": {"3.5.31", "3.6.12"},
	"1.36.0": {"3.5.31", "3.6.12"},
	"1.36.1": {"3.5.31", "3.6.12"},
	"1.36.2": {"3.5.31", "3.6.12"},
}

// LacksEtcd reports whether a version of etcd is known to be newer than those of a kOps version.
func LacksEtcd(kopsVersion, etcd string) bool {
	newest := NewestEtcdPatch(etcd, newestEtcd[kopsVersion])
	return newest != "" && parseSemver(newest)[2] < parseSemver(etcd)[2]
}

// NewestEtcdPatch returns the newest of some versions that has the same minor version as etcd; "" if none has.
func NewestEtcdPatch(etcd string, versions []string) (newest string) {
	want := parseSemver(etcd)
	for _, version := range versions {
		if v := parseSemver(version); v[0] == want[0] && v[1] == want[1] && (newest == "" || v[2] > parseSemver(newest)[2]) {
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
