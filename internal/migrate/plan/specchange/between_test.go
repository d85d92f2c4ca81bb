package specchange_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

func TestTheEditsOfKopsReachACopyInGit(t *testing.T) {
	const (
		inGit = `kind: Cluster
metadata: {name: atlas.k8s.local}
spec:
  additionalPolicies:
    node: |
      [{"Action": "s3:GetObject"}]
  etcdClusters: # ours
  - etcdMembers:
    - name: a
  kubernetesApiAccess:
  - 0.0.0.0/0
  - ::/0
  sshAccess: [0.0.0.0/0]
`
		edited = `spec:
  additionalPolicies: {node: '[{"Action": "s3:*"}]'}
  cloudLabels: {example.com/owner: "Platform, Payments"}
  etcdClusters: [{etcdMembers: [{name: a, volumeSize: 2000000}]}]
  kubernetesApiAccess: [198.51.100.0/24]
`
	)
	var fields []specchange.Field // as a run stores them
	if err := json.Unmarshal(must(json.Marshal(must(specchange.Between([]byte(inGit), []byte(edited))))), &fields); err != nil {
		t.Fatal(err)
	}
	changes := specchange.Changes{Cluster: "atlas.k8s.local"}.With("", fields)
	patched := must(changes.Objects[0].ApplyTo([]byte(inGit)))
	if left := must(specchange.Between(patched, []byte(edited))); len(left) > 0 || !strings.Contains(string(patched), "# ours") {
		t.Errorf("%v is left in:\n%s", left, patched)
	}
	if diff := must(changes.Diff([]specchange.File{{Path: "a.yaml", Data: patched}})); diff != "" {
		t.Errorf("the patched file still differs:\n%s", diff)
	}
	for format, text := range map[string]string{"YAML": must(changes.YAML()), "HCL": changes.HCL()} {
		for _, want := range []string{"Set spec.etcdClusters[0].etcdMembers[0].volumeSize to 2000000.", "Remove spec.sshAccess.", "example.com/owner", "198.51.100.0/24"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q:\n%s", format, want, text)
			}
		}
	}
}
