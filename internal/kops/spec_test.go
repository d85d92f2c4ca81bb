package kops

import (
	"bytes"
	"fmt"
	"testing"

	"go.yaml.in/yaml/v3"
)

func parseSpec(t *testing.T, manifest []byte) Spec {
	t.Helper()
	var objects []*yaml.Node
	for text := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
		var document yaml.Node
		if err := yaml.Unmarshal(text, &document); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, document.Content...)
	}
	return NewSpec(objects)
}

func TestFieldsAreReadAsKopsReadsThem(t *testing.T) {
	s := parseSpec(t, []byte(`kind: Cluster
spec:
  kubelet: &kubelet {anonymousAuth: no, maxPods: 50}
  masterKubelet: {<<: *kubelet, maxPods: 20}
  networking: {calico: {}, cilium: null}
  etcdClusters: [{version: 3.4}]
  karpenter: {enabled: True}
---
kind: InstanceGroup
metadata: {name: nodes}
spec: {image: debian}
`))
	c, version := s.Cluster, s.Cluster.At("etcdClusters").Items()[0].At("version")
	var merged string
	for key, value := range c.At("masterKubelet").Entries() {
		merged += fmt.Sprintf("%s=%s ", key, value.Text())
	}
	for name, tt := range map[string]struct{ got, want any }{
		"an empty object is set":   {c.At("networking", "calico").IsSet(), true},
		"null is not set":          {c.At("networking", "cilium").IsSet(), false},
		"below a scalar":           {version.At("major").IsSet(), false},
		"true":                     {c.At("karpenter", "enabled").IsTrue(), true},
		"no, through a merge":      {c.At("masterKubelet", "anonymousAuth").IsFalse(), true},
		"absent is not false":      {c.At("kubeProxy", "enabled").IsFalse(), false},
		"own keys win over merged": {merged, "maxPods=20 anonymousAuth=no "},
		"a number as written":      {version.Text(), "3.4"},
		"path":                     {version.Path, "spec.etcdClusters[0].version"},
		"instance group":           {s.Groups[0].Name + " " + s.Groups[0].Spec.At("image").Text(), "nodes debian"},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: got %v, want %v", name, tt.got, tt.want)
		}
	}
}
