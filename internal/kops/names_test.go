package kops

import "testing"

// The names are those in what kOps v1.36.2 renders: its tests/integration/update_cluster/*/kubernetes.tf and, for names in
// k8s.local, resources that it made.
func TestTargetGroupsAreNamedAsKopsNamesThem(t *testing.T) {
	for _, tt := range []struct{ what, cluster, want string }{
		{"tcp", "minimal-ipv6.example.com", "tcp-minimal-ipv6-example--bne5ih"},
		{"tcp", "atlas.k8s.local", "tcp-atlas-k8s-local-b831rc"},
		{"kops-controller", "atlas.k8s.local", "kops-controller-atlas-k8s-4cd3ad"},
		{"kops-controller", "lyra.k8s.local", "kops-controller-lyra-k8s--3ru5o4"},
	} {
		if got := AWSName(tt.what, tt.cluster); got != tt.want {
			t.Errorf("%s of %s: got %s, want %s", tt.what, tt.cluster, got, tt.want)
		}
	}
}

// The addresses are in v1.36.2:tests/integration/update_cluster/digit/kubernetes.tf.
func TestResourcesHaveTheAddressesThatKopsGivesThem(t *testing.T) {
	for task, want := range map[string]string{
		"123.example.com-addons-bootstrap": "aws_s3_object.prefix_123-example-com-addons-bootstrap",
		"cluster-completed.spec":           "aws_s3_object.cluster-completed-spec",
	} {
		if got := TerraformAddress(ObjectType("s3"), task); got != want {
			t.Errorf("%s: got %s, want %s", task, got, want)
		}
	}
}
