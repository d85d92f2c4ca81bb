//go:build linux

package e2e

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/muster-dev/muster/test/e2e/aws"
)

// A successorFault keeps a new control-plane instance from booting.
type successorFault struct {
	name string
	// cause is the pattern of what the run has to stop with.
	cause  string
	inject func(*cluster) (repair func())
}

var successorFaults = []successorFault{
	{"image", `cannot pull \S+/etcd-manager-slim:\S+: not found`, func(c *cluster) func() { return c.mirror.Withhold("etcd-manager-slim:v3.0.20260707") }},
	{"nodeup", `nodeup has not finished on i-`, func(c *cluster) func() { return c.mirror.Withhold("kubelet") }},
	{"capacity", `could not launch an instance: We currently do not have sufficient`, func(c *cluster) func() {
		api := autoscaling.NewFromConfig(c.operator)
		tags := []asgtypes.Tag{{
			ResourceId: c.controlPlaneGroup().AutoScalingGroupName, ResourceType: new("auto-scaling-group"), Key: new(aws.NoCapacityTag), Value: new("1"), PropagateAtLaunch: new(false),
		}}
		_, err := api.CreateOrUpdateTags(c.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: tags})
		c.must(err)
		return func() {
			_, err := api.DeleteTags(c.Context(), &autoscaling.DeleteTagsInput{Tags: tags})
			c.must(err)
		}
	}},
	{"iam", `could not boot.*ec2:AttachVolume`, func(c *cluster) func() {
		api, role, name := iam.NewFromConfig(c.operator), &c.ec2(c.running(controlPlane)[0]).IAMRole, new("no-volumes")
		_, err := api.PutRolePolicy(c.Context(), &iam.PutRolePolicyInput{
			RoleName: role, PolicyName: name, PolicyDocument: new(`{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "ec2:AttachVolume", "Resource": "*"}]}`),
		})
		c.must(err)
		return func() {
			_, err := api.DeleteRolePolicy(c.Context(), &iam.DeleteRolePolicyInput{RoleName: role, PolicyName: name})
			c.must(err)
		}
	}},
	{"ami", `could not boot.*` + debian12.id, func(c *cluster) func() {
		_, err := ec2.NewFromConfig(c.operator).DeregisterImage(c.Context(), &ec2.DeregisterImageInput{ImageId: &debian12.id})
		c.must(err)
		return func() {} // it cannot be registered again, so this fault is the last
	}},
}

// migrateWorkers runs a migration until the control plane is next, and approves that.
func (c *cluster) migrateWorkers() {
	c.runUntil(slices.Index(c.plan("none"), "roll-control-plane"))
	c.run(muster, "approve")
}

// breakTheSuccessor runs into each fault. The run has to stop with the cause, and to leave the old node serving in its group as it was.
func breakTheSuccessor(c *cluster) {
	c.migrateWorkers()
	old, before := c.running(controlPlane), c.controlPlaneGroup()
	for _, f := range successorFaults {
		repair, began := f.inject(c), time.Now()
		var lines []string
		code := c.exitCode(c.reconcile("cluster", "--join-timeout=90s"), func(line string) { lines = append(lines, strings.TrimSpace(line)) })
		gap := c.ledger.longestGap(began, time.Now())
		c.figure(f.name+".write-outage", "%.1fs", gap.Seconds())
		_, message, _ := strings.Cut(strings.Join(lines, " "), "muster: stopped in step")
		if code != 1 || !regexp.MustCompile(f.cause).MatchString(message) {
			c.Errorf("%s: exit code %d; want 1, and a stop that matches %q", f.name, code, f.cause)
		}
		if gap > ledgerTimeout {
			c.Errorf("%s: the API took no write for %v", f.name, gap)
		}
		c.await("only the old control-plane instance to run after the fault "+f.name, time.Minute, func() error { return c.checkControlPlane(old, before) })
		repair()
	}
}
