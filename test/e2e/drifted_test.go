//go:build linux

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/testing/ptytest"
	"github.com/muster-dev/muster/test/e2e/aws"
)

// drifted is a cluster that people have run for years.
var drifted = clusterSpec{
	controlPlaneNodes: 1, workerImages: []image{debian12}, imageDigests: true, editManifest: useOwnNetworkAndImage,
	// v1.36.2:docs/security_groups.md demands this of every update.
	updateFlags: []string{"--lifecycle-overrides=SecurityGroup=ExistsAndWarnIfChanges,SecurityGroupRule=ExistsAndWarnIfChanges"},
}

const (
	imageParameter = "/company/ami/current"
	officeRange    = "198.51.100.0/24"
	workersRole    = "nodes." + clusterName
)

// sizes are those of an Auto Scaling group.
type sizes struct{ min, desired, max int32 }

// enlarged is beyond the spec's sizes, which are all 1.
var enlarged = sizes{min: 2, desired: 2, max: 3}

func migrateDriftedCluster(c *cluster) {
	policy, group := c.attachPolicyByHand(), c.enlargeWorkersByHand()
	oldNodes, oldRanges := c.running(""), c.rulesForRanges()
	c.logf("the cluster has drifted")

	laptop, throttled := c.newDesk("laptop"), c.mirror.Throttle("pause", isUpdatingAllGroups)
	c.wantUndisturbed(c.measure("migrate", func() {
		term := laptop.migrate(checkFlags()...)
		laptop.keepEachChange(term, policy, "MaxSize: 3 -> 1", "MinSize: 2 -> 1")
		laptop.answerToTheEnd(term, func(string) { c.publishAMI(debian12Next) })
	}), c.controlPlaneNodes, len(c.workerImages))
	if changes := c.output(muster, "reconcile", "spec-changes", clusterName); !strings.Contains(changes, "maxSize: 3") || !strings.Contains(changes, policy) {
		c.Errorf("the changes for a spec in git lack Muster's edits:\n%s", changes)
	}
	if !throttled() {
		c.Error("no update has looked up the digest of the pause image")
	}

	for _, i := range c.running("") {
		if ami := c.ec2(i).AMI; slices.Contains(oldNodes, i) || ami != debian12.id {
			c.Errorf("%s of %s has the AMI %s; want a new instance with %s", i.ID, i.Group, ami, debian12.id)
		}
	}
	if got := c.attachedPolicies(workersRole); !slices.Equal(got, []string{policy}) {
		c.Errorf("%s has the managed policies %v, want %s", workersRole, got, policy)
	}
	if got := c.sizesOf(group); got != enlarged || len(c.running(worker)) != int(enlarged.desired) {
		c.Errorf("%s has the sizes %+v and %d instances, want %+v", group, got, len(c.running(worker)), enlarged)
	}
	if got := c.rulesForRanges(); !slices.Equal(got, oldRanges) {
		c.Errorf("the security groups admit these address ranges:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(oldRanges, "\n"))
	}
	c.wantImageFromSSM()
	c.publishAMI(debian12) // so that any other change remains in kOps's preview
	c.wantMigrated()
}

// keepEachChange answers keep to each question about a change, and checks that they name some things, and that nothing is changed before
// the plan is confirmed. It confirms the plan.
func (d desk) keepEachChange(term *ptytest.Session, named ...string) {
	before := len(d.aws.OperatorWrites())
	for {
		switch line := term.Expect(anyQuestion + "|" + changeQuestion); {
		case strings.HasSuffix(line, "/stop]"):
			term.Type("keep\n")
		case !strings.HasSuffix(line, namePrompt):
			d.agree(term, line)
		default:
			d.wantWords("the screen before step 1", term.String(), named...)
			if writes := d.aws.OperatorWrites()[before:]; len(writes) > 0 {
				d.Errorf("the answers have changed something: %v", writes)
			}
			term.Type(clusterName + "\n")
			return
		}
	}
}

// useOwnNetworkAndImage puts a cluster into a VPC and security groups that a network team keeps, and has it take its AMI from SSM.
// The spec keeps kOps's default for access to SSH and the API, 0.0.0.0/0, which the lifecycle overrides keep from having an effect.
func useOwnNetworkAndImage(c *cluster, manifest []byte) []byte {
	c.publishAMI(debian12)
	documents := c.documents(manifest)
	network := c.createOwnNetwork(documents[0]["spec"].(object)["networkCIDR"].(string))
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for _, document := range documents {
		switch spec := document["spec"].(object); {
		case document["kind"] == "Cluster":
			merge(spec, object{"networkID": network.vpc, "api": object{"loadBalancer": object{"securityGroupOverride": network.balancer}}})
		case spec["role"] == "Node":
			merge(spec, object{"image": "ssm:" + imageParameter, "securityGroupOverride": network.workers, "maxSize": spec["minSize"]})
		default:
			merge(spec, object{"image": "ssm:" + imageParameter, "securityGroupOverride": network.controlPlane})
		}
		c.must(encoder.Encode(document))
	}
	return out.Bytes()
}

// ownNetwork has the IDs of a VPC and its security groups.
type ownNetwork struct{ vpc, balancer, controlPlane, workers string }

// createOwnNetwork creates a network that admits SSH and the API only from an office.
func (c *cluster) createOwnNetwork(cidr string) (n ownNetwork) {
	api, ctx := ec2.NewFromConfig(c.operator), c.Context()
	created, err := api.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: &cidr})
	c.must(err)
	n.vpc = *created.Vpc.VpcId
	_, err = api.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &n.vpc, EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: new(true)}})
	c.must(err)
	gateway, err := api.CreateInternetGateway(ctx, &ec2.CreateInternetGatewayInput{})
	c.must(err)
	_, err = api.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{VpcId: &n.vpc, InternetGatewayId: gateway.InternetGateway.InternetGatewayId})
	c.must(err)

	createGroup := func(name string) string {
		group, err := api.CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{VpcId: &n.vpc, GroupName: new(ownGroupPrefix + name + "." + clusterName), Description: &name})
		c.must(err)
		return *group.GroupId
	}
	n.balancer, n.controlPlane, n.workers = createGroup("api"), createGroup("control-plane"), createGroup("workers")
	fromOffice := func(port int32) ec2types.IpPermission {
		return ec2types.IpPermission{IpProtocol: new("tcp"), FromPort: &port, ToPort: &port, IpRanges: []ec2types.IpRange{{CidrIp: new(officeRange)}}}
	}
	fromNodes := ec2types.IpPermission{IpProtocol: new("-1"), UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: &n.controlPlane}, {GroupId: &n.workers}}}
	fromBalancer := fromOffice(443)
	fromBalancer.IpRanges, fromBalancer.UserIdGroupPairs = nil, []ec2types.UserIdGroupPair{{GroupId: &n.balancer}}
	for group, rules := range map[string][]ec2types.IpPermission{
		n.balancer:     {fromOffice(443)},
		n.controlPlane: {fromOffice(22), fromNodes, fromBalancer},
		n.workers:      {fromOffice(22), fromNodes},
	} {
		_, err := api.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{GroupId: &group, IpPermissions: rules})
		c.must(err)
	}
	return n
}

// rulesForRanges returns the ingress rules whose source is an address range, sorted.
func (c *cluster) rulesForRanges() []string {
	rules := slices.DeleteFunc(c.ingressRules(), func(rule string) bool { return !strings.Contains(rule, "/") })
	slices.Sort(rules)
	return rules
}

// publishAMI sets the SSM parameter. It writes the request itself, since the module does not require SSM's SDK.
func (c *cluster) publishAMI(i image) {
	body := fmt.Sprintf(`{"Name": %q, "Type": "String", "Value": %q, "Overwrite": true}`, imageParameter, i.id)
	request, err := http.NewRequestWithContext(c.Context(), http.MethodPost, c.aws.Emulator, strings.NewReader(body))
	c.must(err)
	request.Header.Set("X-Amz-Target", "AmazonSSM.PutParameter")
	request.Header.Set("Content-Type", "application/x-amz-json-1.1")
	request.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/20270101/%s/ssm/aws4_request", aws.OperatorKey, aws.Region))
	response, err := http.DefaultClient.Do(request)
	c.must(err)
	defer response.Body.Close()
	if answer, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		c.Fatalf("publish %s: %s", i.id, answer)
	}
	c.logf("%s is now %s", imageParameter, i.id)
}

// attachPolicyByHand lets the workers' pods write to a bucket, and returns the policy's ARN.
func (c *cluster) attachPolicyByHand() string {
	api := iam.NewFromConfig(c.operator)
	created, err := api.CreatePolicy(c.Context(), &iam.CreatePolicyInput{
		PolicyName:     new("write-uploads"),
		PolicyDocument: new(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::uploads/*"}]}`),
	})
	c.must(err)
	_, err = api.AttachRolePolicy(c.Context(), &iam.AttachRolePolicyInput{RoleName: new(workersRole), PolicyArn: created.Policy.Arn})
	c.must(err)
	return *created.Policy.Arn
}

func (c *cluster) attachedPolicies(role string) (arns []string) {
	listed, err := iam.NewFromConfig(c.operator).ListAttachedRolePolicies(c.Context(), &iam.ListAttachedRolePoliciesInput{RoleName: &role})
	c.must(err)
	for _, p := range listed.AttachedPolicies {
		arns = append(arns, *p.PolicyArn)
	}
	return arns
}

// enlargeWorkersByHand returns the name of the workers' Auto Scaling group when its additional worker works.
func (c *cluster) enlargeWorkersByHand() string {
	name := c.ec2(c.running(worker)[0]).Tags[autoScalingGroupTag]
	_, err := autoscaling.NewFromConfig(c.operator).UpdateAutoScalingGroup(c.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &name, MinSize: &enlarged.min, DesiredCapacity: &enlarged.desired, MaxSize: &enlarged.max,
	})
	c.must(err)
	c.workerImages = slices.Repeat(c.workerImages, int(enlarged.desired))
	c.awaitHealthy(c.oldKops())
	return name
}

func (c *cluster) sizesOf(group string) sizes {
	described, err := autoscaling.NewFromConfig(c.operator).DescribeAutoScalingGroups(c.Context(), &autoscaling.DescribeAutoScalingGroupsInput{
		AutoScalingGroupNames: []string{group},
	})
	c.must(err)
	g := described.AutoScalingGroups[0]
	return sizes{min: *g.MinSize, desired: *g.DesiredCapacity, max: *g.MaxSize}
}

// isUpdatingAllGroups reports whether a kops is applying an update that is not limited to some instance groups. The first such update
// comes after the workers' replacement, where another launch template would make all of them outdated again.
func isUpdatingAllGroups() bool {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		data, _ := os.ReadFile(file) // the process may have ended
		_, line, _ := strings.Cut(strings.ReplaceAll(string(data), "\x00", " "), " ")
		return strings.HasPrefix(line, "update cluster --name "+clusterName) && strings.Contains(line, " --yes") &&
			!strings.Contains(line, "--instance-group") && !strings.Contains(line, "--phase")
	})
}

// wantImageFromSSM checks that the spec takes its AMI from SSM again, so that the next update of kOps would bring the new one.
func (c *cluster) wantImageFromSSM() {
	for _, i := range c.running("") {
		if spec := c.stored("instancegroup/" + i.Group); !strings.Contains(spec, "image: ssm:"+imageParameter) || strings.Contains(spec, "muster.dev/") {
			c.Errorf("the instance group %s does not have its own image back, or has an annotation of Muster's:\n%s", i.Group, spec)
		}
	}
	if out := c.previewUpdate(c.newKops()); !strings.Contains(out, "ImageID") {
		c.Errorf("kops update cluster would not change the AMI:\n%s", out)
	}
}
