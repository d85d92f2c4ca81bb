package aws

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// ReadAccess returns what [Operator.Expose] and the creation of an NLB would change. want.Balancer is empty if there is no NLB yet.
func (o *Operator) ReadAccess(ctx context.Context, want cloud.Exposure) (access cloud.APIAccess, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "read the settings of the API's load balancer") }()
	groups, err := o.apiSecurityGroups(ctx, want)
	if err != nil {
		return access, err
	}
	access.Rules = append([]string{}, lists.Map(groups.rules, ingressRule.String)...)
	if want.Balancer == "" {
		return access, nil
	}
	out, err := callUnrecorded(ctx, describeBalancerAttributes, want.Balancer, o.elbv2.DescribeLoadBalancerAttributes,
		&elbv2.DescribeLoadBalancerAttributesInput{LoadBalancerArn: &want.Balancer})
	if errors.Is(err, cloud.ErrDenied) { // as with the policy of an earlier release
		return access, nil
	} else if err != nil {
		return access, err
	}
	crossZone, _ := lists.Find(out.Attributes, func(a types.LoadBalancerAttribute) bool { return aws.ToString(a.Key) == crossZoneAttribute })
	access.CrossZone = new(aws.ToString(crossZone.Value) == "true")
	return access, nil
}

const crossZoneAttribute = "load_balancing.cross_zone.enabled"

func (o *Operator) setCrossZone(ctx context.Context, balancer string, enabled bool) error {
	_, err := callUnrecorded(ctx, modifyBalancer, balancer, o.elbv2.ModifyLoadBalancerAttributes, &elbv2.ModifyLoadBalancerAttributesInput{
		LoadBalancerArn: &balancer, Attributes: []types.LoadBalancerAttribute{{Key: aws.String(crossZoneAttribute), Value: aws.String(strconv.FormatBool(enabled))}},
	})
	return err
}

// Unexpose undoes [Operator.Expose]. The listeners go first, and cross-zone load balancing last, for the reason that Expose gives.
func (o *Operator) Unexpose(ctx context.Context, want cloud.Exposure, before cloud.APIAccess) (err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "remove port %d from %s", kopsController.port, want.Balancer) }()
	lb, err := o.apiBalancer(ctx, want.Balancer)
	if err != nil {
		return err
	}
	if err := o.deleteServices(ctx, lb, []string{kopsController.name, ciliumEtcd.name}, kopsController.port, ciliumEtcd.port); err != nil {
		return err
	}
	if err := o.revokeNewRules(ctx, want, before, false); err != nil || before.CrossZone == nil {
		return err
	}
	return o.setCrossZone(ctx, want.Balancer, *before.CrossZone)
}

// DeleteNewBalancer deletes the NLB that kOps has created beside a Classic Load Balancer, with its target groups and security group rules.
// One that is gone is no error.
func (o *Operator) DeleteNewBalancer(ctx context.Context, want cloud.Exposure, before cloud.APIAccess) (err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	name := kops.AWSName("api", o.cluster)
	defer func() { err = wrap(err, "delete the NLB %s", name) }()
	found, err := callUnrecorded(ctx, describeLoadBalancers, name, o.elbv2.DescribeLoadBalancers, &elbv2.DescribeLoadBalancersInput{Names: []string{name}})
	if errors.Is(err, cloud.ErrNotFound) || err == nil && len(found.LoadBalancers) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	lb, err := o.apiBalancer(ctx, aws.ToString(found.LoadBalancers[0].LoadBalancerArn))
	if err != nil {
		return err
	}
	if err := o.deleteServices(ctx, lb, kopsServices); err != nil {
		return err
	}
	if err := o.revokeNewRules(ctx, want, before, true); err != nil {
		return err
	}
	_, err = callUnrecorded(ctx, deleteBalancer, name, o.elbv2.DeleteLoadBalancer, &elbv2.DeleteLoadBalancerInput{LoadBalancerArn: lb.LoadBalancerArn})
	return err
}

// deleteServices deletes a load balancer's listeners on some ports, or on all, and then the target groups of some services.
func (o *Operator) deleteServices(ctx context.Context, lb taggedBalancer, services []string, ports ...int32) error {
	found, err := callUnrecorded(ctx, describeListeners, aws.ToString(lb.LoadBalancerArn), o.elbv2.DescribeListeners, &elbv2.DescribeListenersInput{LoadBalancerArn: lb.LoadBalancerArn})
	if err != nil {
		return err
	}
	var groups []string
	for _, l := range found.Listeners {
		if ports != nil && !slices.Contains(ports, aws.ToInt32(l.Port)) {
			continue
		}
		// A listener that forwards to another target group is the operator's.
		if own, err := o.kopsTargetGroups(ctx, listenerTargetGroups(l)); err != nil {
			return err
		} else if len(own) == 0 {
			continue
		}
		groups = append(groups, listenerTargetGroups(l)...)
		if _, err := callUnrecorded(ctx, deleteListener, aws.ToString(l.ListenerArn), o.elbv2.DeleteListener, &elbv2.DeleteListenerInput{ListenerArn: l.ListenerArn}); err != nil {
			return err
		}
	}
	for _, service := range services { // whose listener an earlier attempt may have deleted
		arn, err := o.findTargetGroup(ctx, targetGroupName(service, o.cluster, lb))
		if err != nil {
			return err
		}
		if arn != "" {
			groups = append(groups, arn)
		}
	}
	return o.deleteTargetGroups(ctx, sortedUnique(groups))
}

// deleteTargetGroups deletes those of some target groups that are kOps's. It detaches them first, because an Auto Scaling group with a
// target group that does not exist launches no instance.
func (o *Operator) deleteTargetGroups(ctx context.Context, arns []string) error {
	own, err := o.kopsTargetGroups(ctx, arns)
	if err != nil {
		return err
	}
	arns = lists.Map(own, func(g types.TargetGroup) string { return aws.ToString(g.TargetGroupArn) })
	if err := o.detachTargetGroups(ctx, arns); err != nil {
		return err
	}
	err = o.await(ctx, "the target groups are detached", func(ctx context.Context) (detached bool, _ error) {
		detached = true
		err := o.eachScalingGroup(ctx, nil, func(g asgtypes.AutoScalingGroup) error {
			detached = detached && !slices.ContainsFunc(g.TargetGroupARNs, func(arn string) bool { return slices.Contains(arns, arn) })
			return nil
		})
		return detached && err == nil, err
	})
	for _, arn := range arns {
		if err == nil {
			_, err = callUnrecorded(ctx, deleteTargetGroup, arn, o.elbv2.DeleteTargetGroup, &elbv2.DeleteTargetGroupInput{TargetGroupArn: &arn})
		}
	}
	return err
}
