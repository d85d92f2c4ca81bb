package kops

import (
	"fmt"
	"slices"
)

// firstEtcdutlImage is the date in the first version of etcd-manager that restores etcd 3.6 with etcdutl. Earlier ones call
// etcdctl, which has lost that command (etcd-manager#64).
const firstEtcdutlImage = "20260512"

// RestoreObstacle is a reason why etcd-manager cannot restore a backup, although it takes them.
type RestoreObstacle struct {
	Cause, Fix string
}

// RestoreObstacles returns what keeps etcd-manager from restoring an item of spec.etcdClusters, on control-plane nodes of the
// given versions of kOps.
func (s Spec) RestoreObstacles(etcd Field, kopsVersions []string) (all []RestoreObstacle) {
	if !s.runsEtcd36(etcd) {
		return nil
	}
	image := etcd.At("manager", "image")
	if date := etcdManagerImageDate(image.Text()); date != "" && date < firstEtcdutlImage {
		all = append(all, RestoreObstacle{
			fmt.Sprintf("the etcd-manager in %s cannot restore etcd 3.6", image.Path),
			fmt.Sprintf("remove %s, and replace the control-plane nodes", image.Path),
		})
	}
	if at := slices.IndexFunc(kopsVersions, hasEtcdManagerWithoutEtcdutl); at >= 0 && image.Text() == "" {
		all = append(all, RestoreObstacle{
			fmt.Sprintf("the etcd-manager of kOps %s cannot restore etcd 3.6", kopsVersions[at]),
			"update the control-plane nodes with kOps 1.34.3, 1.35.1 or a later patch",
		})
	}
	// Without image volumes, init containers copy only etcd and etcdctl (v1.36.2:pkg/model/components/etcdmanager/model.go:331,
	// and HasImageVolumesSupport in pkg/apis/kops/cluster.go).
	const lacksEtcdutl = "etcd-manager has no etcdutl, which it needs to restore etcd 3.6, with "
	if containerd := s.Cluster.At("containerd", "version"); parseSemver(containerd.Text()).before(2, 1) {
		all = append(all, RestoreObstacle{
			lacksEtcdutl + "containerd " + containerd.Text(),
			fmt.Sprintf("remove %s or raise it to 2.1, and replace the control-plane nodes", containerd.Path),
		})
	}
	if kubernetes := s.Cluster.At("kubernetesVersion").Text(); parseSemver(kubernetes).before(1, 33) {
		all = append(all, RestoreObstacle{lacksEtcdutl + "Kubernetes " + kubernetes, "upgrade to Kubernetes 1.33 or later"})
	}
	return all
}

// runsEtcd36 reports whether an etcd cluster runs etcd 3.6 or later, which is the default from Kubernetes 1.34 on
// (v1.36.2:pkg/model/components/etcd.go).
func (s Spec) runsEtcd36(etcd Field) bool {
	if version := etcd.At("version").Text(); version != "" {
		return parseSemver(version).atLeast(3, 6)
	}
	return parseSemver(s.Cluster.At("kubernetesVersion").Text()).atLeast(1, 34)
}

// hasEtcdManagerWithoutEtcdutl reports whether the default etcd-manager of a kOps version is older than [firstEtcdutlImage]
// (pkg/model/components/etcdmanager/model.go at each tag).
func hasEtcdManagerWithoutEtcdutl(kopsVersion string) bool {
	v := parseSemver(kopsVersion)
	return v != nil && (slices.Compare(v, semver{1, 34, 3}) < 0 || v[1] == 35 && v[2] < 1)
}
