package cluster

import (
	"strings"
	"testing"
)

func TestTemplatesAndTerraformFilesAreCalledWhatTheyAre(t *testing.T) {
	const manifest = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: atlas.k8s.local
spec:
  cloudProvider: aws
  kubernetesVersion: 1.34.2
  networkCIDR: 10.0.0.0/16
  fileAssets:
  - {name: motd, content: "{{ hello }} ${USER}"}
  subnets: [{name: a, cidr: 10.0.0.0/24, zone: us-east-1a, type: Private}]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane}
spec: {role: Master, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec:
  role: Node
  machineType: m5.large
  minSize: 2
  subnets: [a]
`
	with := func(old, replacement string) string { return strings.Replace(manifest, old, replacement, 1) }
	const template, terraform = "this is a template that has not been rendered", "f:1: this is a Terraform file"
	for name, tt := range map[string]struct{ text, want string }{
		"placeholders in a file asset":    {manifest, ""},
		"the output of kops get --full":   {"\n//\n//   WARNING: a full specification\n//\n\n" + manifest, "f:1: this is the output of kops get --full"},
		"an error far from them":          {with("minSize: 2", "minSize: two"), "f:24: instance group"},
		"Go template in the name":         {with("atlas.k8s.local", "{{ .name }}.k8s.local"), "f:4: " + template + " ({{ .name }})"},
		"quoted, so valid YAML":           {with("1.34.2", `"{{ .version }}"`), "f:7: " + template},
		"in a field that is not read":     {with("m5.large", "{{ .type }}"), "f:23: " + template},
		"a range":                         {with("---\n", "{{ range .zones }}\n---\n"), "f:12: " + template},
		"Jinja":                           {with("---\n", "{% for z in zones %}\n---\n"), "f:12: " + template},
		"templatefile":                    {with("10.0.0.0/16", "${cidr}"), "f:8: " + template + " (${cidr})"},
		"envsubst":                        {with("minSize: 2", "minSize: $NODE_COUNT"), "f:24: " + template},
		"a variable with a digit":         {with("1.34.2", "$K8S_VERSION"), "f:7: " + template},
		"variables of Terraform":          {"# prod\ncluster_name = \"atlas.k8s.local\"\n", terraform},
		"a manifest in a heredoc":         {"resource \"local_file\" \"c\" {\n  content = <<EOF\n" + manifest + "EOF\n}\n", terraform},
		"what kOps generates":             {"locals {\n  cluster_name = \"atlas.k8s.local\"\n}\n", terraform},
		"terraform-provider-kops":         {"# ours\nresource \"kops_cluster\" \"c\" {\n  name = \"${var.name}\"\n}\n", terraform},
		"a state file":                    {`{"version": 4, "terraform_version": "1.9.0", "resources": []}`, terraform},
		"Terraform's configuration, JSON": {`{"locals": {"cluster_name": "atlas.k8s.local"}}`, terraform},
	} {
		_, err := Parse("f", []byte(tt.text))
		got := ""
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") || strings.Contains(got, "\n") {
			t.Errorf("%s: %q; want one line that begins with %q", name, got, tt.want)
		}
	}
}
