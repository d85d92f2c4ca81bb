package drift

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/unapplied"
)

func TestAnAddedLineIsHarmlessOnlyIfAnUnappliedEditWritesItsFile(t *testing.T) {
	const (
		workers      = "---\n{apiVersion: kops.k8s.io/v1alpha2, kind: InstanceGroup, metadata: {name: nodes}, spec: {role: Node}}"
		controlPlane = "---\n{apiVersion: kops.k8s.io/v1alpha2, kind: InstanceGroup, metadata: {name: cp}, spec: {role: Master}}"

		workersConfig      = "ManagedFile/nodeupconfig-nodes"
		controlPlaneConfig = "ManagedFile/nodeupconfig-cp"
		etcd               = "ManagedFile/manifests-etcdmanager-main-cp"
		channel            = "ManagedFile/a.k8s.local-addons-bootstrap"
		cilium             = "ManagedFile/a.k8s.local-addons-networking.cilium.io-k8s-1.16"
		coreDNS            = "ManagedFile/a.k8s.local-addons-coredns.addons.k8s.io-k8s-1.12"
		autoscaler         = "ManagedFile/a.k8s.local-addons-cluster-autoscaler.addons.k8s.io-k8s-1.15"
	)
	files := []string{nodesTemplate, workersConfig, controlPlaneConfig, etcd, channel, cilium, coreDNS, autoscaler}

	for _, tt := range []struct {
		group, field string
		writes       []string
	}{
		{"", "spec.cloudLabels.team", []string{channel}},
		{"", "spec.sshAccess", nil},
		{"", "spec.kubeletish", nil},
		{"", "spec.kubelet.maxPods", []string{workersConfig, controlPlaneConfig}},
		{"", "spec.hooks[agent]", []string{workersConfig, controlPlaneConfig}},
		{"", "spec.kubeAPIServer.auditLogPath", []string{controlPlaneConfig}},
		{"", "spec.etcdClusters[main].manager.env[A]", []string{controlPlaneConfig, etcd}},
		{"", "spec.assets.fileRepository", []string{nodesTemplate, workersConfig, controlPlaneConfig}},
		{"", "spec.kubeDNS.tolerations", []string{channel, coreDNS}},
		{"", "spec.metricsServer.enabled", []string{channel}},
		{"", "spec.networking.cilium.enablePrometheusMetrics", []string{workersConfig, controlPlaneConfig, channel, cilium}},
		{"nodes", "spec.nodeLabels.team", []string{workersConfig}},
		{"nodes", "spec.maxSize", nil},
		{"more-nodes", "", []string{autoscaler}},
	} {
		c := testCluster(t, workers, controlPlane)
		c.Unapplied = []unapplied.Change{{Group: tt.group, Field: tt.field, Kind: unapplied.Added}}

		var harmless []string
		for _, file := range files {
			field := "Contents"
			if file == nodesTemplate {
				field = "UserData"
			}

			change := c.Changes(listed(t, "modify", file, field, "|...", "|+ one: more"))[0]
			if !change.Blocks() {
				harmless = append(harmless, file)
			}
		}

		if !slices.Equal(harmless, tt.writes) {
			t.Errorf("%s lets a line be added to %q, want %q", c.Unapplied[0], harmless, tt.writes)
		}
	}
}
