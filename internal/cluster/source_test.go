package cluster

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// What "kops get all" prints beside cluster and groups (kOps 1.36.2, cmd/kops/get_all.go).
const (
	keyDoc   = "apiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata: {name: admin}\nspec: {publicKey: ssh-rsa AAAA}\n"
	addonDoc = "apiVersion: v1\nkind: Namespace\nmetadata: {name: monitoring}\n"
	arrayDoc = `[
{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "Cluster", "metadata": {"name": "atlas.k8s.local"}, "spec":
  {"cloudProvider": "aws", "networkCIDR": "10.80.0.0/16", "subnets": [{"name": "eu-central-1a", "cidr": "10.80.0.0/19"}]}},
{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "InstanceGroup", "metadata": {"name": "control-plane"}, "spec":
  {"role": "Master", "minSize": 1, "maxSize": 1, "subnets": ["eu-central-1a"]}},
{"apiVersion": "kops.k8s.io/v1alpha2", "kind": "InstanceGroup", "metadata": {"name": "nodes"}, "spec":
  {"role": "Node", "minSize": 2, "maxSize": 3, "subnets": ["eu-central-1a"]}}]
`
)

func TestWhatKopsGetPrintsIsReadInEachForm(t *testing.T) {
	want := withoutLines(mustParse(t, soundManifest))
	for name, sources := range map[string][]Source{
		"with a key and an add-on's object": {{Name: "all.yaml", Data: []byte(docs(soundManifest, keyDoc, addonDoc))}},
		"a JSON array":                      {{Name: "all.json", Data: []byte(arrayDoc)}},
		"cluster and groups in two files":   {{Name: "a.yaml", Data: []byte(clusterDoc)}, {Name: "ig.yaml", Data: []byte("---\n" + docs(controlPlaneDoc, nodesDoc))}},
		"groups first, without a last line feed": {
			{Name: "ig.yaml", Data: []byte(strings.TrimSpace(docs(controlPlaneDoc, nodesDoc)))}, {Name: "a.yaml", Data: []byte(clusterDoc)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := ParseAll(sources...)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, withoutLines(c), compareNet); diff != "" {
				t.Errorf("cluster (-want +got):\n%s", diff)
			}
			joined, err := Parse("joined", Join(sources...))
			if err != nil {
				t.Fatalf("joined: %v", err)
			}
			if diff := cmp.Diff(want, withoutLines(joined), compareNet); diff != "" {
				t.Errorf("joined (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAnErrorNamesItsFile(t *testing.T) {
	for _, tt := range []struct{ name, first, second, want string }{
		{"in the second file", clusterDoc, docs(controlPlaneDoc, strings.Replace(nodesDoc, "role: Node", "role: Worker", 1)),
			`ig.yaml:16: instance group "nodes" has role "Worker"; kOps knows ControlPlane (or Master), Node, APIServer, Bastion`},
		{"not YAML", clusterDoc, "kind: InstanceGroup\nspec: a: b\n",
			"ig.yaml:2: not YAML: a colon is misplaced, or the one before it lacks an ordinary space; check the indentation and quotes near this line"},
		{"a group in both", docs(clusterDoc, controlPlaneDoc, nodesDoc), nodesDoc,
			`ig.yaml:4: instance group "nodes" is defined twice, first at a.yaml:25; rename or remove one`},
		{"a cluster in both", soundManifest, strings.Replace(clusterDoc, "atlas", "boreas", 1),
			"ig.yaml:1: second Cluster document, the first is at a.yaml:1; keep one cluster per file"},
		{"no cluster in either", controlPlaneDoc, nodesDoc,
			`a.yaml, ig.yaml: no Cluster document among 2; add the one that "kops get cluster --name NAME -o yaml" prints`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := ParseAll(Source{Name: "a.yaml", Data: []byte(tt.first)}, Source{Name: "ig.yaml", Data: []byte(tt.second)})
			if err == nil || err.Error() != tt.want {
				t.Errorf("got  %v\nwant %s", err, tt.want)
			}
		})
	}
}

func TestAMissingDocumentSeparatorIsReported(t *testing.T) {
	_, err := Parse("atlas.yaml", []byte(clusterDoc+controlPlaneDoc+nodesDoc))
	want := "atlas.yaml:11: another document begins without ---; put --- on a line before it"
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

// kOps goes by the folder (1.36.2, pkg/client/simple/vfsclientset/instancegroup.go:82).
func TestInAStoreTheFolderDecidesAGroupsCluster(t *testing.T) {
	copied := strings.ReplaceAll(soundManifest, "  name: nodes\n", "  name: nodes\n  labels: {kops.k8s.io/cluster: old.k8s.local}\n")
	c, err := ParseAll(Source{Name: "s3://kops-state/atlas.k8s.local/config", Data: []byte(copied), Stored: true})
	if err != nil || len(c.Groups) != 2 {
		t.Errorf("got %+v, %v; want both groups", c, err)
	}
}

func TestAGroupThatIsStoppedCountsAsOneNode(t *testing.T) {
	c := mustParse(t, strings.NewReplacer("minSize: 1", "minSize: 0", "minSize: 2", "minSize: 0").Replace(soundManifest))
	if c.Size(RoleControlPlane) != 1 || c.Size(RoleNode) != 1 || c.Groups[1].MinSize != 0 {
		t.Errorf("got %+v, want sizes of one and the minSize 0 of the spec", c.Groups)
	}
	if none := (Group{}); none.Size() != 0 {
		t.Errorf("a group that may have no node has size %d", none.Size())
	}
}

func TestUnknownFieldsAreNamedWithTheNearest(t *testing.T) {
	text := strings.NewReplacer("  cloudProvider: aws\n", `  cloudProvider: aws
  cloudLabels: {any: thing}
  topolgy: {dns: {type: None}}
  api: {loadBalancer: {clss: Network, type: Public}}
  kubeAPIServer: {featureGates: {Some: "true"}, featuregates: {}}
`, "  role: Node\n", "  role: Node\n  nodeLabel: {a: b}\n  volumes: [{device: a}, {devices: b}]\n").Replace(soundManifest)
	var got []string
	for _, u := range mustParse(t, text).Unknown {
		got = append(got, u.String())
	}
	want := []string{
		"atlas.yaml:8: kOps has no field spec.topolgy; did you mean topology?",
		"atlas.yaml:9: kOps has no field spec.api.loadBalancer.clss; did you mean class?",
		"atlas.yaml:10: kOps has no field spec.kubeAPIServer.featuregates; did you mean featureGates?",
		`atlas.yaml:32: instance group "nodes": kOps has no field spec.nodeLabel; did you mean nodeLabels?`,
		`atlas.yaml:33: instance group "nodes": kOps has no field spec.volumes[1].devices; did you mean device?`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unknown fields (-want +got):\n%s", diff)
	}
}
