package aws

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// Operator changes one cluster's infrastructure. Its methods have deadlines, change only what has the cluster's tag, and
// are idempotent: called again after a crash, they complete what was begun. They wait out AWS's eventual consistency; see
// [changeRules]. It is safe for concurrent use on different machines.
type Operator struct {
	cluster string
	timeout time.Duration
	poll    time.Duration

	ec2         *ec2.Client
	autoscaling *autoscaling.Client
	elbv2       *elbv2.Client
	elb         *elb.Client
	iam         *iam.Client
	cloudwatch  *cloudwatch.Client
	route53     *route53.Client

	resizings resizingQueue
	// targetStates and classicMembers are for the workers that are deregistered together.
	targetStates   sharedReads[*elbv2.DescribeTargetHealthOutput]
	classicMembers sharedReads[*elb.DescribeInstanceHealthOutput]
}

// defaultPoll is the longest interval at which the effect of a change is polled.
const defaultPoll = 5 * time.Second

// NewOperator returns a client that changes a cluster's AWS resources. It makes no call. Errors wrap [cloud.ErrUsage].
func NewOperator(ctx context.Context, c Config) (*Operator, error) {
	cfg, err := c.load(ctx)
	if err != nil {
		return nil, err
	}
	return &Operator{
		cluster:     c.Cluster,
		timeout:     cmp.Or(c.Timeout, defaultTimeout),
		poll:        cmp.Or(c.Backoff, defaultPoll),
		ec2:         ec2.NewFromConfig(cfg),
		autoscaling: autoscaling.NewFromConfig(cfg),
		elbv2:       elbv2.NewFromConfig(cfg),
		elb:         elb.NewFromConfig(cfg),
		iam:         iam.NewFromConfig(cfg),
		cloudwatch:  cloudwatch.NewFromConfig(cfg),
		route53:     route53.NewFromConfig(cfg),
	}, nil
}

// The calls of an operator in addition to those of a provider.
const (
	attachClassic              action = "autoscaling:AttachLoadBalancers"
	attachInstances            action = "autoscaling:AttachInstances"
	attachTargets              action = "autoscaling:AttachLoadBalancerTargetGroups"
	authorizeIngress           action = "ec2:AuthorizeSecurityGroupIngress"
	createListener             action = "elasticloadbalancing:CreateListener"
	createTags                 action = "autoscaling:CreateOrUpdateTags"
	createTargetGroup          action = "elasticloadbalancing:CreateTargetGroup"
	deleteBalancer             action = "elasticloadbalancing:DeleteLoadBalancer"
	deleteListener             action = "elasticloadbalancing:DeleteListener"
	deleteRolePolicy           action = "iam:DeleteRolePolicy"
	deleteTags                 action = "autoscaling:DeleteTags"
	deleteTargetGroup          action = "elasticloadbalancing:DeleteTargetGroup"
	deleteVersions             action = "ec2:DeleteLaunchTemplateVersions"
	deregisterInstances        action = "elasticloadbalancing:DeregisterInstancesFromLoadBalancer"
	deregisterTargets          action = "elasticloadbalancing:DeregisterTargets"
	describeActivities         action = "autoscaling:DescribeScalingActivities"
	describeBalancerAttributes action = "elasticloadbalancing:DescribeLoadBalancerAttributes"
	describeMembers            action = "autoscaling:DescribeAutoScalingInstances"
	describeTemplates          action = "ec2:DescribeLaunchTemplates"
	detachClassic              action = "autoscaling:DetachLoadBalancers"
	detachInstances            action = "autoscaling:DetachInstances"
	detachTargets              action = "autoscaling:DetachLoadBalancerTargetGroups"
	getConsole                 action = "ec2:GetConsoleOutput"
	getMetrics                 action = "cloudwatch:GetMetricStatistics"
	getRole                    action = "iam:GetRole"
	markInstance               action = "ec2:CreateTags"
	modifyBalancer             action = "elasticloadbalancing:ModifyLoadBalancerAttributes"
	modifyHealthCheck          action = "elasticloadbalancing:ModifyTargetGroup"
	modifyTargetGroup          action = "elasticloadbalancing:ModifyTargetGroupAttributes"
	modifyTemplate             action = "ec2:ModifyLaunchTemplate"
	putRolePolicy              action = "iam:PutRolePolicy"
	registerInstances          action = "elasticloadbalancing:RegisterInstancesWithLoadBalancer"
	registerTargets            action = "elasticloadbalancing:RegisterTargets"
	revokeIngress              action = "ec2:RevokeSecurityGroupIngress"
	tagBalancing               action = "elasticloadbalancing:AddTags"
	terminate                  action = "ec2:TerminateInstances"
	terminateMember            action = "autoscaling:TerminateInstanceInAutoScalingGroup"
	updateGroup                action = "autoscaling:UpdateAutoScalingGroup"
)

// changePermissions are the actions of an operator in addition to a provider's, and what each is for.
var changePermissions = map[action]string{
	attachClassic:              "attach the Classic Load Balancer again if the API does not answer without it",
	attachInstances:            "reattach an instance whose replacement did not join",
	attachTargets:              "attach the control plane to the target group for port 3988",
	authorizeIngress:           "open port 3988 to the load balancer",
	createListener:             "add port 3988 to the load balancer",
	createTags:                 "save an Auto Scaling group's sizes in a tag during a surge",
	createTargetGroup:          "create the target group for port 3988",
	deleteBalancer:             "delete the Classic Load Balancer after the NLB has replaced it, or in a rollback the NLB",
	deleteListener:             "remove port 3988 from the load balancer in a rollback",
	deleteRolePolicy:           "remove the temporary IAM policy",
	deleteTags:                 "remove the tag with an Auto Scaling group's saved sizes",
	deleteTargetGroup:          "delete the target group for port 3988 in a rollback",
	deleteVersions:             "delete old launch template versions, or in a rollback the migration's",
	deregisterInstances:        "deregister a control-plane node from the Classic Load Balancer",
	deregisterTargets:          "deregister an instance from its load balancers",
	describeActivities:         "read why an Auto Scaling group launches no instance",
	describeBalancerAttributes: "read whether cross-zone load balancing is on, which a rollback restores and a faster replacement of the control plane needs",
	describeMembers:            "find the Auto Scaling group of an instance",
	describeTemplates:          "verify that a launch template belongs to the cluster",
	detachClassic:              "detach the Classic Load Balancer before it is deleted",
	detachTargets:              "detach the target groups that a rollback deletes",
	detachInstances:            "launch the new instance before the old one is drained (surge)",
	getConsole:                 "read the console output of an instance that did not join",
	getMetrics:                 "count the connections to the Classic Load Balancer before it is deleted",
	getRole:                    "verify that an IAM role belongs to the cluster",
	markInstance:               "tag a detached instance, so that kOps still finds it",
	modifyBalancer:             "enable cross-zone load balancing, as kOps 1.36 does",
	modifyHealthCheck:          "keep requests from the successor of a control-plane node while it boots",
	modifyTargetGroup:          "set how connections end when a target is deregistered",
	modifyTemplate:             "make the current launch template version the default",
	putRolePolicy:              "add the temporary IAM policy",
	registerInstances:          "register a control-plane node with its load balancer again",
	registerTargets:            "register a control-plane node with its load balancer again",
	revokeIngress:              "close port 3988 in a rollback",
	tagBalancing:               "tag the resources for port 3988, so that kOps adopts them",
	terminate:                  "replace an instance",
	terminateMember:            "terminate an instance without replacement",
	updateGroup:                "change an Auto Scaling group's sizes temporarily, and restore its instance lifetime or launch template version",
}

// ChangePermissions returns the IAM actions, sorted, that executing a plan needs in addition to [Permissions].
func ChangePermissions() []string {
	return lists.Strings(slices.Sorted(maps.Keys(changePermissions)))
}

// errForeign returns the error for a resource without the cluster's tag.
func (o *Operator) errForeign(what string) error {
	return fmt.Errorf("%s was not changed, because it does not have the tag %s=%s: %w", what, tagCluster, o.cluster, cloud.ErrUsage)
}

// callUnrecorded makes one call without recording it: the journal records what was done. Changes are made with [change].
func callUnrecorded[In, Out, Option any](
	ctx context.Context, a action, resource string,
	do func(context.Context, *In, ...func(*Option)) (*Out, error), in *In,
) (*Out, error) {
	return call(ctx, &recorder{}, a, resource, do, in)
}

// instance returns one of the cluster's instances; nil if it is terminated or about to be.
func (o *Operator) instance(ctx context.Context, id string) (*ec2types.Instance, error) {
	var reservations []ec2types.Reservation
	err := o.await(ctx, "EC2 shows the new instance "+id, func(ctx context.Context) (bool, error) {
		out, err := callUnrecorded(ctx, describeInstances, id, o.ec2.DescribeInstances, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})
		if err == nil {
			reservations = out.Reservations
		}
		if !errors.Is(err, cloud.ErrNotFound) {
			return err == nil, err
		}

		// EC2 gives the same answer for an instance that is long gone, and for one that its group has only just launched.
		in, err := o.groupMembership(ctx, id)

		return err == nil && !in.isPending(), err
	})
	if err != nil {
		return nil, err
	}

	var found *ec2types.Instance
	for _, r := range reservations {
		for _, i := range r.Instances {
			// The state comes first: a terminated instance loses its tags (EC2 User Guide, "Terminate your instance").
			if i.State != nil && (i.State.Name == ec2types.InstanceStateNameTerminated || i.State.Name == ec2types.InstanceStateNameShuttingDown) {
				continue
			}
			if tagsOf(i.Tags)[tagCluster] != o.cluster {
				return nil, o.errForeign("instance " + id)
			}
			found = &i
		}
	}
	return found, nil
}

// wrap adds what was attempted to an error; nil stays nil.
func wrap(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}

// maxConsole bounds what is kept of a console's output, in bytes: its end matters.
const maxConsole = 16 << 10

// Console returns the end of an instance's console output; empty if it has none.
func (o *Operator) Console(ctx context.Context, id string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	in := &ec2.GetConsoleOutputInput{InstanceId: &id, Latest: aws.Bool(true)}
	out, err := callUnrecorded(ctx, getConsole, id, o.ec2.GetConsoleOutput, in)
	if err != nil && errors.Is(err, cloud.ErrUsage) { // older machine types only have the output of the boot
		in.Latest = nil
		out, err = callUnrecorded(ctx, getConsole, id, o.ec2.GetConsoleOutput, in)
	}
	if err != nil {
		return "", fmt.Errorf("read console of instance %s: %w", id, err)
	}
	text, err := base64.StdEncoding.DecodeString(aws.ToString(out.Output))
	if err != nil {
		return "", fmt.Errorf("read console of instance %s: it is not base64", id)
	}
	return strings.ToValidUTF8(string(text[max(0, len(text)-maxConsole):]), ""), nil
}
