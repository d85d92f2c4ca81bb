package podmove

import (
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

var (
	// proxyDirectories look like those of a database, but have only what a proxy makes anew at its start.
	proxyDirectories = strings.Fields("/var/lib/istio /var/lib/nginx")
	// settingsDirectories are made writable for a container whose root file system is not.
	settingsDirectories = strings.Fields("/etc /home /root /tmp /var/tmp")
	// settingsNames end the paths of what an init container or a sidecar prepares.
	settingsNames = strings.Fields("bin certs conf config plugins run scripts secrets temp tls tmp")
)

// keepsDataInEmptyDir reports whether a pod mounts an emptyDir volume that seems to have data. Most have only scratch files.
func keepsDataInEmptyDir(p *corev1.Pod, workload health.Ref) bool {
	// The members of a StatefulSet and those of an operator's resource have state, unless a mount shows otherwise.
	isStateful := workload.Is("StatefulSet") || workload.IsCustom() && health.HashLabel(workload) == ""

	for _, v := range p.Spec.Volumes {
		if v.EmptyDir == nil || v.EmptyDir.Medium != corev1.StorageMediumDefault {
			continue
		}

		for _, c := range p.Spec.Containers {
			for _, m := range c.VolumeMounts {
				if m.Name == v.Name && !m.ReadOnly && isPlaceForData(path.Join("/", m.MountPath), isStateful) {
					return true
				}
			}
		}
	}

	return false
}

// isPlaceForData reports whether a container is likely to have data at a clean path.
func isPlaceForData(name string, isStateful bool) bool {
	mount := hostMount{inContainer: name}

	switch {
	case isBelow(name, proxyDirectories...), isBelow(name, runtimeDirectories...), slices.Contains(settingsNames, path.Base(name)):
		return false
	case mount.isNamedLikeData():
		return true
	}

	return isStateful && !mount.isScratch() && !isBelow(name, settingsDirectories...)
}
