//go:build kops && full

package cluster

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/offline"
)

// These are the defaults of kOps 1.25.4 when it was released, in part from its channels/stable.
const (
	kopsOf2022       = "1.25"
	kubernetesOf2022 = "1.25.5"
	canonical        = "099720109477"
	imageOf2022      = "ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20220810"
)

// oldCluster is a gossip cluster that kOps created in 2022, and that nobody has touched since.
type oldCluster struct {
	*setup
	nodes *oldNodes
	// programs is the first directory in the operator's PATH.
	programs string
	// harmed ends as soon as the cluster has come to harm, which is its cause. kOps itself would wait for 15 minutes.
	harmed context.Context
	harm   context.CancelCauseFunc
}

// createOldCluster creates a cluster with kOps or with OpenTofu, starts its nodes, and lets the years pass.
func createOldCluster(t *testing.T, withTerraform bool, flags ...string) *oldCluster {
	fixture.UseRealKops(t)
	t.Setenv("KOPS_BEFORE", kopsBinary(t, kopsOf2022))
	t.Setenv(kopstest.TrueHealth, "1")
	t.Setenv("GOGC", "400") // kOps and OpenTofu spend much of their time on garbage

	c := &oldCluster{setup: emptyAccount(t, "wren.k8s.local")}
	c.harmed, c.harm = context.WithCancelCause(t.Context())
	offline.ServeOldDownloads(t, c.aws)
	t.Chdir(c.dir)

	key := filepath.Join(t.TempDir(), "id.pub")
	write(t, key, string(sshKey(c.setup)))
	c.kopsBefore(append([]string{
		"create", "cluster", "--zones=us-east-1a", "--kubernetes-version=" + kubernetesOf2022, "--image=" + canonical + "/" + imageOf2022,
		"--ssh-public-key", key, "--master-size=m5.large", "--node-size=m5.large", // the emulator does not offer the default size
	}, flags...)...)

	if withTerraform {
		c.applyWithTerraform()
	} else {
		c.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")
	}

	c.nodes = newOldNodes(c)
	c.environment, c.bootInterval = c.nodes, 3*time.Second
	c.startCreated()
	c.serveClassicBalancer()
	c.kopsBefore("export", "kubeconfig", "--admin")
	c.deprecateImage(imageOf2022)

	return c
}

// kopsBinary returns the path of a real kOps, such as 1.25.
func kopsBinary(t *testing.T, minor string) string {
	t.Helper()
	path := filepath.Join(fixture.Env(t, "KOPS_BINARIES"), "kops-"+minor)
	if _, err := os.Stat(path); err != nil {
		fixture.Missing(t, "kOps %[1]s is not built; run make bin/kops-%[1]s", minor)
	}

	return path
}

// applyWithTerraform creates the load balancer first, because kOps writes its DNS name into the files only once it exists.
func (c *oldCluster) applyWithTerraform() {
	c.environTofu()
	c.generate(c.kopsBefore)
	c.tofu("init")
	c.tofu(append([]string{"apply", "-auto-approve", "-target=aws_elb.api-" + strings.ReplaceAll(c.name, ".", "-")}, c.volumeTargets()...)...)

	c.generate(c.kopsBefore)
	c.tofu("apply", "-auto-approve")
}

// deprecateImage deprecates one of Canonical's AMIs, as AWS does after two years.
func (c *oldCluster) deprecateImage(name string) {
	api := ec2.NewFromConfig(c.awsConfig())
	find := func() []ec2types.Image {
		found, err := api.DescribeImages(c.Context(), &ec2.DescribeImagesInput{
			Owners: []string{canonical}, Filters: []ec2types.Filter{{Name: new("name"), Values: []string{name}}},
		})
		if err != nil {
			c.Fatal(err)
		}
		return found.Images
	}

	for _, image := range find() {
		twoYearsLater := time.Date(2024, time.August, 10, 0, 0, 0, 0, time.UTC)
		if _, err := api.EnableImageDeprecation(c.Context(), &ec2.EnableImageDeprecationInput{ImageId: image.ImageId, DeprecateAt: &twoYearsLater}); err != nil {
			c.Fatal(err)
		}
	}

	if len(find()) > 0 {
		c.Fatalf("%s is deprecated, and EC2 still finds it by its name", name)
	}
}
