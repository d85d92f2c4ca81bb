//go:build kops && full

package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// eachWay has a cluster migrate directly, and another one by way of hybrid. begin returns it, and what happens on its first pass.
func eachWay(t *testing.T, begin func(*testing.T) (*setup, func())) {
	t.Run("at once", func(t *testing.T) {
		s, mishap := begin(t)
		s.migrate(cluster.None, mishap)
		s.belongsToKops()
	})
	t.Run("by hybrid", func(t *testing.T) {
		s, mishap := begin(t)
		s.migrate(cluster.Hybrid, mishap)
		s.migrate(cluster.None)
		s.belongsToKops()
	})
}

// kOps's name for the target group of prod.k8s.local has two dashes in a row, and with one control-plane node its load
// balancer stands in a zone without a target. One group has a warm pool, the other spot instances and a role of its owner's.
func TestMigrationOfAClusterThatKops135Makes(t *testing.T) {
	fixture.UseRealKops(t)
	const warm, spot = "nodes-us-east-1a", "nodes-us-east-1b"
	eachWay(t, func(t *testing.T) (*setup, func()) {
		s := emptyAccount(t, "prod.k8s.local")
		s.createByKops(map[string]string{warm: "spec.warmPool.minSize=1", spot: "spec.maxPrice=0.10,spec.iam.profile=" + s.companyProfile()})
		if n := len(s.group(warm).Warm()); n != 1 {
			t.Fatalf("%d instances wait in the warm pool; want 1", n)
		}
		return s, func() { s.spotEnds(spot) }
	})
}

// From nine on, launch templates are read in another way. Two of these groups are empty.
func TestMigrationOfNineInstanceGroups(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.createByKops(nil, "--zones=us-east-1c,us-east-1d,us-east-1e,us-east-1f", "--control-plane-zones=us-east-1b,us-east-1c")
	if n := len(s.observe().Cloud.Groups); n != 9 {
		t.Fatalf("%d instance groups", n)
	}
	s.migrate(cluster.None)
	s.belongsToKops()
}

// companyProfile makes an instance profile whose role allows what gossip needs, and which nobody may change. It returns its ARN.
func (s *setup) companyProfile() string {
	s.Helper()
	name, ctx, api := "company", context.WithoutCancel(s.Context()), iam.NewFromConfig(s.awsConfig())
	policy := `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Resource": "*",
		"Action": ["autoscaling:Describe*", "ec2:Describe*", "ecr:*", "iam:*ServerCertificate*", "kms:GenerateRandom", "s3:Get*", "s3:List*"]}]}`
	_, noRole := api.CreateRole(ctx, &iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: new("{}")})
	_, noPolicy := api.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: &name, PolicyName: &name, PolicyDocument: &policy})
	made, noProfile := api.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{
		InstanceProfileName: &name, Tags: []iamtypes.Tag{{Key: new("kubernetes.io/cluster/" + s.name), Value: new("shared")}}, // or each dry run of kOps wants it
	})
	_, err := api.AddRoleToInstanceProfile(ctx, &iam.AddRoleToInstanceProfileInput{InstanceProfileName: &name, RoleName: &name})
	if err := errors.Join(noRole, noPolicy, noProfile, err); err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() {
		if has, err := api.ListRolePolicies(ctx, &iam.ListRolePoliciesInput{RoleName: &name}); err != nil || !slices.Equal(has.PolicyNames, []string{name}) {
			s.Errorf("the company's role has %+v, %v", has, err)
		}
	})
	return *made.InstanceProfile.Arn
}

// spotEnds: EC2 takes all old instances of a group away while its canary is being launched. The run goes on to its hold or its end.
func (s *setup) spotEnds(group string) {
	s.Helper()
	var ids []string
	for _, i := range s.group(group).Living() {
		ids = append(ids, i.ID)
	}
	c := s.runUntil(`(?m)^ +launch the successor of i-\w+ in ` + group)
	if _, err := ec2.NewFromConfig(s.awsConfig()).TerminateInstances(s.Context(), &ec2.TerminateInstancesInput{InstanceIds: ids}); err != nil {
		s.Fatal(err)
	}
	if code := c.wait(); code != 0 && code != 3 {
		s.Fatalf("muster exits %d; want 0, or 3 at a hold", code)
	}
}
