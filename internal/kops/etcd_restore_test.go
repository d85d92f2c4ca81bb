package kops

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestRestoreObstacles(t *testing.T) {
	const oldImage = "manager: {image: 'registry.k8s.io/etcd-manager/etcd-manager-slim:v3.0.20260227'}"
	for _, tt := range []struct{ kops, kubernetes, containerd, etcd, want string }{
		{"1.34.0", "1.34.1", "", "", "of kOps 1.34.0"},
		{"1.34.2", "1.34.1", "", "", "of kOps 1.34.2"},
		{"1.34.3", "1.34.1", "", "", ""},
		{"1.35.0", "1.35.0", "", "", "of kOps 1.35.0"},
		{"1.35.0", "1.33.4", "1.7.28", "", ""},
		{"1.35.0", "1.34.1", "", "version: 3.5.25", ""},
		{"1.35.0", "1.34.1", "", strings.Replace(oldImage, "20260227", "20260512", 1), ""},
		{"1.35.1", "1.34.1", "", "", ""},
		{"1.35.1", "1.34.1", "", oldImage, "in spec.etcdClusters[0].manager.image"},
		{"1.35.1", "1.34.1", "1.7.28", "", "with containerd 1.7.28"},
		{"1.36.2", "1.34.1", "2.0.5", "", "with containerd 2.0.5"},
		{"1.36.2", "1.34.1", "2.1.0", "", ""},
		{"1.36.2", "1.32.9", "", "version: 3.6.12", "with Kubernetes 1.32.9"},
		{"", "1.34.1", "", "", ""},
	} {
		var manifest yaml.Node
		text := "{kind: Cluster, spec: {kubernetesVersion: " + tt.kubernetes + ", containerd: {version: '" + tt.containerd + "'}, etcdClusters: [{name: main, " + tt.etcd + "}]}}"
		if err := yaml.Unmarshal([]byte(text), &manifest); err != nil {
			t.Fatal(err)
		}
		spec := NewSpec(manifest.Content)
		got := spec.RestoreObstacles(spec.Cluster.At("etcdClusters").Items()[0], []string{tt.kops})
		if tt.want == "" && len(got) > 0 || tt.want != "" && (len(got) != 1 || !strings.Contains(got[0].Cause, tt.want)) {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
