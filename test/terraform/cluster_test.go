//go:build linux && kops && full

package terraform

import (
	"encoding/base64"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/offline"
	"github.com/muster-dev/muster/internal/testing/tofu"
)

const (
	oldKops = "kops-1.35"
	newKops = "kops-1.36"

	bucket = "kops-state"
	// Terraform's names cannot begin with a digit, so kOps gives some of this cluster's a prefix.
	clusterName = "1prod.k8s.local"

	workerGroupName       = "nodes-us-east-1a." + clusterName
	controlPlaneGroupName = "control-plane-us-east-1a.masters." + clusterName
)

// Addresses of resources.
const (
	loadBalancer          = "aws_lb.api-1prod-k8s-local"
	controllerListener    = "aws_lb_listener.api-1prod-k8s-local-3988"
	workerGroup           = "aws_autoscaling_group.nodes-us-east-1a-1prod-k8s-local"
	workerTemplate        = "aws_launch_template.nodes-us-east-1a-1prod-k8s-local"
	workerConfig          = "aws_s3_object.nodeupconfig-nodes-us-east-1a"
	workerPolicy          = "aws_iam_role_policy.nodes-1prod-k8s-local"
	controlPlaneGroup     = "aws_autoscaling_group.control-plane-us-east-1a-masters-1prod-k8s-local"
	controlPlaneTemplate  = "aws_launch_template.control-plane-us-east-1a-masters-1prod-k8s-local"
	channelsManifest      = "aws_s3_object.manifests-channels-kops-channels"
	bootstrapChannel      = "aws_s3_object.prefix_1prod-k8s-local-addons-bootstrap"
	dnsControllerManifest = "aws_s3_object.prefix_1prod-k8s-local-addons-dns-controller-addons-k8s-io-k8s-1-12"
	controllerManifest    = "aws_s3_object.prefix_1prod-k8s-local-addons-kops-controller-addons-k8s-io-k8s-1-16"
	etcdVolume            = "aws_ebs_volume.a-etcd-main-1prod-k8s-local"
	vpc                   = "aws_vpc.prefix_1prod-k8s-local"
)

func TestMain(m *testing.M) {
	if os.Getenv("MUSTER_BIN") != "" {
		offline.Enter()
	}
	os.Exit(m.Run())
}

// newWorkspace starts an empty AWS account with a state store, and sets the operator's environment.
func newWorkspace(t *testing.T) *workspace {
	t.Helper()
	fixture.Env(t, "KOPS_CHANNEL")
	if !offline.Inside() {
		fixture.Missing(t, "network namespaces need root")
	}
	w := &workspace{T: t, path: t.TempDir(), root: targetDir}
	environ, err := tofu.Environ(os.Getenv("MUSTER_BIN"), t.TempDir())
	w.must(err)
	for _, variable := range append(environ,
		"HOME="+t.TempDir(),
		"KOPS_STATE_STORE=s3://"+bucket,
		"KOPS_FEATURE_FLAGS=-ImageDigest", // digests of images come from registries
		"MUSTER_NLB_INTERFACES=1",
		"GOGC=400", // OpenTofu and the provider spend much of their time on the garbage of the provider's schema
	) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	awstest.Start(t)
	offline.ServeDownloads(t)
	_, err = s3.NewFromConfig(w.awsConfig()).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucket)})
	w.must(err)
	return w
}

func (w *workspace) awsConfig() aws.Config {
	w.Helper()
	c, err := config.LoadDefaultConfig(w.Context())
	w.must(err)
	return c
}

// generateGossipCluster has kOps 1.35 store the spec of a new cluster, and generate its files.
func (w *workspace) generateGossipCluster(name string) {
	w.Helper()
	w.do(oldKops, "create", "cluster", "--name", name, "--cloud=aws", "--zones=us-east-1a", "--dns=private", "--networking=cilium",
		"--control-plane-size=m5.large", "--node-count=2", "--node-size=m5.large", "--kubernetes-version=1.34.2",
		"--image=ami-1e749f67", // one that the emulator knows
		"--target=terraform", "--out="+targetDir)
}

// attachTargetGroups does what the operator does with the AWS CLI after step expose.
func (w *workspace) attachTargetGroups() {
	w.Helper()
	found, err := elbv2.NewFromConfig(w.awsConfig()).DescribeTargetGroups(w.Context(), nil)
	w.must(err)
	in := &autoscaling.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: new(controlPlaneGroupName)}
	for _, g := range found.TargetGroups {
		in.TargetGroupARNs = append(in.TargetGroupARNs, *g.TargetGroupArn)
	}
	_, err = autoscaling.NewFromConfig(w.awsConfig()).AttachLoadBalancerTargetGroups(w.Context(), in)
	w.must(err)
}

// bootFiles returns the user-data of each group's latest launch template version, and each node configuration.
func (w *workspace) bootFiles() map[string]string {
	w.Helper()
	files := map[string]string{}
	for _, name := range []string{workerGroupName, controlPlaneGroupName} {
		found, err := ec2.NewFromConfig(w.awsConfig()).DescribeLaunchTemplateVersions(w.Context(),
			&ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateName: &name, Versions: []string{"$Latest"}})
		w.must(err)
		userData, err := base64.StdEncoding.DecodeString(*found.LaunchTemplateVersions[0].LaunchTemplateData.UserData)
		w.must(err)
		files[name] = string(userData)
	}
	store := s3.NewFromConfig(w.awsConfig(), func(o *s3.Options) { o.DisableLogOutputChecksumValidationSkipped = true })
	for _, group := range []string{"node/nodes-us-east-1a", "control-plane/control-plane-us-east-1a"} {
		key := clusterName + "/igconfig/" + group + "/nodeupconfig.yaml"
		object, err := store.GetObject(w.Context(), &s3.GetObjectInput{Bucket: new(bucket), Key: &key})
		w.must(err)
		data, err := io.ReadAll(object.Body)
		w.must(err)
		object.Body.Close()
		files[key] = string(data)
	}
	return files
}
