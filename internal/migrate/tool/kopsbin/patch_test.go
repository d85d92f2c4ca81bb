package kopsbin

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/kops"
)

func TestAnEarlyPatchIsRefusedWhereItsRegressionApplies(t *testing.T) {
	const (
		authenticator = "authentication: {aws: {backendMode: CRD}}"
		vpcCNI        = "networking: {amazonvpc: {}}"
		ubuntu        = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-20260101"
		debian        = "136693071363/debian-12-arm64-20260101-2000"
	)
	for _, tt := range []struct {
		version, fields, image string
		refusal                string
		warns                  bool
	}{
		{"1.36.0", authenticator, ubuntu, "issues/18619", false},
		{"1.36.0-beta.1", authenticator, ubuntu, "issues/18619", false},
		{"1.37.0-alpha.1", authenticator, ubuntu, "issues/18619", false},
		{"1.36.1", authenticator, ubuntu, "", true},
		{"1.36.0", "authentication: {aws: {}}", ubuntu, "", true},
		{"1.36.0", vpcCNI, debian, "pull/18642", false},
		{"1.36.1", "networking: {cilium: {ipam: eni}}", "ami-0123456789abcdef0", "pull/18642", false},
		{"1.36.1", vpcCNI, ubuntu, "", true},
		{"1.36.1", "networking: {cilium: {}}", debian, "", true},
		{"1.36.2", authenticator + ", " + vpcCNI, debian, "", false},
		{"1.36.10", authenticator + ", " + vpcCNI, debian, "", false},
	} {
		var manifest yaml.Node
		text := fmt.Sprintf("[{kind: Cluster, spec: {%s}}, {kind: InstanceGroup, metadata: {name: nodes}, spec: {image: %s}}]", tt.fields, tt.image)
		if err := yaml.Unmarshal([]byte(text), &manifest); err != nil {
			t.Fatal(err)
		}
		warning, err := (&Kops{Path: "kops", Version: tt.version}).CheckPatch(kops.NewSpec(manifest.Content[0].Content))
		if (err != nil) != (tt.refusal != "") || err != nil && !strings.Contains(err.Error(), tt.refusal) || (warning != "") != tt.warns {
			t.Errorf("kOps %s with %s: warning %q, error %v; want the refusal %q, and a warning: %v", tt.version, text, warning, err, tt.refusal, tt.warns)
		}
	}
}
