package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// StopTraffic removes an instance from all load balancers of its group, or of the group that it was detached from.
func (o *Operator) StopTraffic(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	_, _, err := o.beginDeregistration(ctx, id)
	return err
}

// beginDeregistration returns the target groups and classic load balancers that it has removed an instance from.
func (o *Operator) beginDeregistration(ctx context.Context, id string) (targets, classics []string, err error) {
	defer func() { err = wrap(err, "deregister instance %s", id) }()
	if targets, classics, err = o.registrations(ctx, id); err != nil {
		return nil, nil, err
	}
	return targets, classics, o.deregisterFrom(ctx, targets, classics, id)
}

func (o *Operator) deregisterFrom(ctx context.Context, targets, classics []string, id string) error {
	for _, arn := range targets {
		if err := o.deregisterTarget(ctx, arn, id); err != nil {
			return err
		}
	}
	for _, name := range classics {
		_, err := change(ctx, o, deregisterInstances, name, o.elb.DeregisterInstancesFromLoadBalancer,
			&elb.DeregisterInstancesFromLoadBalancerInput{LoadBalancerName: &name, Instances: []elbtypes.Instance{{InstanceId: &id}}})
		if err != nil {
			return err
		}
	}
	return nil
}

// Deregister is [Operator.StopTraffic], and waits until no load balancer sends connections to the instance, or ctx ends. kOps waits
// without a deadline here.
func (o *Operator) Deregister(ctx context.Context, id string) error {
	targets, classics, err := o.beginDeregistration(ctx, id)
	if err != nil {
		return err
	}
	looked := time.Now()
	for _, arn := range targets {
		if err := o.await(ctx, "the load balancer stops sending to "+id, func(ctx context.Context) (bool, error) {
			state, err := o.targetState(ctx, arn, id, looked)
			looked = time.Now()
			if gone := state == types.TargetHealthStateEnumUnused || state == ""; gone || state == types.TargetHealthStateEnumDraining {
				return gone && err == nil, err
			}
			return false, o.deregisterTarget(ctx, arn, id) // something has registered it again
		}); err != nil {
			return err
		}
	}
	for _, name := range classics {
		if err := o.await(ctx, "the classic load balancer stops sending to "+id, func(ctx context.Context) (bool, error) {
			in, err := o.isRegisteredWithClassic(ctx, name, id, looked)
			looked = time.Now()
			return !in, err
		}); err != nil {
			return err
		}
	}
	return nil
}

// Register adds an instance to the load balancers that [Operator.Deregister] removed it from.
func (o *Operator) Register(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	targets, classics, err := o.registrations(ctx, id)
	if err != nil {
		return fmt.Errorf("register instance %s: %w", id, err)
	}
	for _, arn := range targets {
		if _, err := change(ctx, o, registerTargets, arn, o.elbv2.RegisterTargets, &elbv2.RegisterTargetsInput{TargetGroupArn: &arn, Targets: []types.TargetDescription{{Id: &id}}}); err != nil {
			return fmt.Errorf("register instance %s: %w", id, err)
		}
	}
	for _, name := range classics {
		if _, err := change(ctx, o, registerInstances, name, o.elb.RegisterInstancesWithLoadBalancer,
			&elb.RegisterInstancesWithLoadBalancerInput{LoadBalancerName: &name, Instances: []elbtypes.Instance{{InstanceId: &id}}}); err != nil {
			return fmt.Errorf("register instance %s: %w", id, err)
		}
	}
	return nil
}

// registrations returns the target groups and classic load balancers of an instance's group, or of the group that it was
// detached from; none if the instance is terminated.
func (o *Operator) registrations(ctx context.Context, id string) (targets, classics []string, err error) {
	i, err := o.instance(ctx, id)
	if err != nil || i == nil {
		return nil, nil, err
	}
	in, err := o.groupMembership(ctx, id)
	in.group = cmp.Or(in.group, tagsOf(i.Tags)[tagDetached])
	if err != nil || in.group == "" {
		return nil, nil, err
	}
	g, err := o.scalingGroup(ctx, in.group)
	return g.TargetGroupARNs, g.LoadBalancerNames, err
}

// kopsServices begin the names of the target groups that kOps creates for the API (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go:321-401).
var kopsServices = []string{"tcp", "tls", "kops-controller", "etcd-cilium"}

// isOtherTargetGroup reports whether a target group is none of those.
func (l *lookup) isOtherTargetGroup(arn string) bool {
	return !slices.ContainsFunc(kopsServices, func(service string) bool {
		return strings.Contains(arn, ":targetgroup/"+kops.AWSName(service, l.cluster)+"/")
	})
}

// targetState returns the health of an instance in a target group, as read after some time; empty if it is not registered.
func (o *Operator) targetState(ctx context.Context, arn, id string, after time.Time) (types.TargetHealthStateEnum, error) {
	out, err := o.targetStates.since(after, arn, func() (*elbv2.DescribeTargetHealthOutput, error) {
		return callUnrecorded(ctx, describeTargetHealth, arn, o.elbv2.DescribeTargetHealth, &elbv2.DescribeTargetHealthInput{TargetGroupArn: &arn})
	})
	if errors.Is(err, cloud.ErrNotFound) { // an Auto Scaling group may still name a target group that is deleted
		return "", nil
	}
	if err != nil {
		return "", err
	}
	for _, d := range out.TargetHealthDescriptions {
		if d.Target != nil && aws.ToString(d.Target.Id) == id && d.TargetHealth != nil {
			return d.TargetHealth.State, nil
		}
	}
	return "", nil
}

func (o *Operator) deregisterTarget(ctx context.Context, targetGroupARN, instanceID string) error {
	state, err := o.targetState(ctx, targetGroupARN, instanceID, time.Now())
	if err != nil || state == "" || state == types.TargetHealthStateEnumDraining {
		return err
	}
	_, err = change(ctx, o, deregisterTargets, targetGroupARN, o.elbv2.DeregisterTargets,
		&elbv2.DeregisterTargetsInput{TargetGroupArn: &targetGroupARN, Targets: []types.TargetDescription{{Id: &instanceID}}})
	return err
}

func (o *Operator) isRegisteredWithClassic(ctx context.Context, lbName, instanceID string, after time.Time) (bool, error) {
	out, err := o.classicMembers.since(after, lbName, func() (*elb.DescribeInstanceHealthOutput, error) {
		return callUnrecorded(ctx, describeInstanceHealth, lbName, o.elb.DescribeInstanceHealth, &elb.DescribeInstanceHealthInput{LoadBalancerName: &lbName})
	})
	if errors.Is(err, cloud.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return true, err
	}
	return slices.ContainsFunc(out.InstanceStates, func(s elbtypes.InstanceState) bool { return aws.ToString(s.InstanceId) == instanceID }), nil
}
