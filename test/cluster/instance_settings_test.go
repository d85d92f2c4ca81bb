//go:build kops && full

package cluster

import (
	"os"
	"regexp"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// attachToWorkerByHand registers the only worker with a load balancer, and gives it a second security group. It returns the target group's ARN.
func (s *setup) attachToWorkerByHand() string {
	worker := s.group(workerGroup).Living()[0].ID
	arnIn := func(answer string) string {
		return regexp.MustCompile(`arn:aws:elasticloadbalancing:[^<]+`).FindString(answer)
	}

	targets := arnIn(s.call("elasticloadbalancing CreateTargetGroup Name=storefront Protocol=TCP Port=30080 VpcId={vpc/prod.k8s.local}"))
	balancer := arnIn(s.call("elasticloadbalancing CreateLoadBalancer Name=storefront Type=network Subnets.member.1={subnet/us-east-1a.prod.k8s.local}"))
	s.call("elasticloadbalancing CreateListener LoadBalancerArn=" + balancer + " Protocol=TCP Port=80" +
		" DefaultActions.member.1.Type=forward DefaultActions.member.1.TargetGroupArn=" + targets)
	s.call("elasticloadbalancing RegisterTargets TargetGroupArn=" + targets + " Targets.member.1.Id=" + worker)

	s.call("ec2 CreateSecurityGroup GroupName=db-clients GroupDescription=clients VpcId={vpc/prod.k8s.local} " + named("security-group", "db-clients"))
	s.call("ec2 ModifyInstanceAttribute InstanceId=" + worker + " GroupId.1={security-group/nodes.prod.k8s.local} GroupId.2={security-group/db-clients}")

	return targets
}

func TestATargetGroupAndASecurityGroupOfAnInstanceAreKept(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.createByKops(nil, "--node-count=1")
	targets := s.attachToWorkerByHand()

	term := s.inTerminal("migrate", "--kops-before", os.Getenv("KOPS_BEFORE"))
	for range 2 {
		declineTheDirectWay(term, "^What shall Muster do")
		term.Type("keep\n")
	}
	term.Expect("^Type the cluster's name")
	if regexp.MustCompile(`MU705|MU751|MU770|Let the update`).MatchString(term.String()) {
		t.Errorf("Muster warns of its own edit, or asks as it does about an update:\n%s", term)
	}
	term.Type("no\n")
	term.WantExit(0)

	refusal := s.migrateCommand(4, "--yes")
	s.wantOutput(oneLine(refusal), "2 blockers", "storefront", "db-clients")
	s.followAdvice(refusal)
	s.migrateUntil("")
	s.nothingGossips()

	worker := s.group(workerGroup).Living()[0].ID
	s.wantOutput(s.call("elasticloadbalancing DescribeTargetHealth TargetGroupArn="+targets), worker)
	s.wantOutput(s.call("ec2 DescribeLaunchTemplateVersions LaunchTemplateName="+workersName+" LaunchTemplateVersion.1=$Latest"), s.expand("{security-group/db-clients}"))
}
