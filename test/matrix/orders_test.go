package matrix

import (
	"fmt"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

// manifest returns a gossip cluster with Ubuntu, whose spec.api is given.
func manifest(cloud cluster.Cloud, api string, controlPlaneNodes int) string {
	const head = "---\napiVersion: kops.k8s.io/v1alpha2\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n"
	group := func(name, role string, size int) string {
		return fmt.Sprintf(head, "InstanceGroup", name, fmt.Sprintf(
			"role: %s, minSize: %d, maxSize: %[2]d, subnets: [a], image: ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20261201", role, size))
	}
	text := fmt.Sprintf(head, "Cluster", "atlas.k8s.local", fmt.Sprintf(
		"cloudProvider: %s, api: {%s}, networking: {cilium: {}}, networkCIDR: 10.80.0.0/16, subnets: [{cidr: 10.80.0.0/19, name: a, type: Public, zone: a}]", cloud, api))
	for i := range controlPlaneNodes {
		text += group(fmt.Sprint("control-plane-", i), "ControlPlane", 1)
	}
	return text + group("nodes", "Node", 2)
}

// wantRow plans a cluster with one and with three control-plane nodes, and checks that some row has its order of steps.
func wantRow(t *testing.T, cloud cluster.Cloud, api string, first kops.Release, o plan.Options) {
	t.Helper()
	for _, n := range []int{1, 3} {
		spec, err := cluster.Parse("cluster.yaml", []byte(manifest(cloud, api, n)))
		if err != nil {
			t.Fatal(err)
		}
		found, err := plan.Find(t.Context(), problem.FromSpec(spec, first, o))
		if err != nil {
			t.Fatal(err)
		}
		c := tested.ClusterOf(found, false)
		if !slices.ContainsFunc(Rows, func(r Row) bool {
			return r.Cloud == cloud && r.Terraform == (o.Via == plan.Terraform) && r.Steps == c.Steps
		}) {
			t.Errorf("no row has the steps of a cluster with {%s}: %+v", api, c)
		}
	}
}

func TestEveryOrdinaryClusterOnAWSHasTheStepsOfARow(t *testing.T) {
	for first := kops.OldestKnownRelease; first <= kops.MigrationRelease; first++ {
		for _, class := range []string{"Network", "Classic"} {
			for _, via := range []plan.Executor{plan.Kops, plan.Terraform} {
				for _, last := range []kops.Release{0, kops.FirstReleaseWithoutGossip} {
					wantRow(t, cluster.AWS, "loadBalancer: {type: Public, class: "+class+"}", first, plan.Options{Via: via, ToKops: last})
				}
			}
		}
	}
	wantRow(t, cluster.AWS, "dns: {}", kops.Release135, plan.Options{Via: plan.Kops, CreateBalancer: true})
}

func TestAnOrdinaryClusterOnEveryOtherCloudHasTheStepsOfARow(t *testing.T) {
	for _, cloud := range []cluster.Cloud{cluster.DigitalOcean, cluster.GCE, cluster.Hetzner, cluster.OpenStack, cluster.Scaleway} {
		wantRow(t, cloud, "loadBalancer: {type: Public}", kops.Release135, plan.Options{Via: plan.Kops})
	}
}

// A row that was changed or deleted must not leave its claim behind.
func TestEachResultWithFakeNodesIsOfARowAsItIsNow(t *testing.T) {
	for _, result := range tested.Recorded() {
		isOfRow := func(r Row) bool {
			return r.Name == result.Test && (result.Passed == "" || r.Steps == result.Cluster.Steps)
		}
		if result.Nodes == tested.FakeNodes && !slices.ContainsFunc(Rows, isOfRow) {
			t.Errorf("no row %s has the steps %s; run it again, or delete it from results.tsv", result.Test, result.Cluster.Steps)
		}
	}
}
