package aws

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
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
	enabled, err := o.IsCrossZone(ctx, want.Balancer)
	if err != nil {
		return access, err
	}
	access.CrossZone = &enabled
	return access, nil
}

const crossZoneAttribute = "load_balancing.cross_zone.enabled"

// IsCrossZone reports whether each address of a load balancer sends to the targets of all zones.
func (o *Operator) IsCrossZone(ctx context.Context, balancer string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	out, err := callUnrecorded(ctx, describeBalancerAttributes, balancer, o.elbv2.DescribeLoadBalancerAttributes,
		&elbv2.DescribeLoadBalancerAttributesInput{LoadBalancerArn: &balancer})
	if err != nil {
		return false, err
	}

	crossZone, _ := lists.Find(out.Attributes, func(a types.LoadBalancerAttribute) bool { return aws.ToString(a.Key) == crossZoneAttribute })

	return aws.ToString(crossZone.Value) == "true", nil
}

func (o *Operator) setCrossZone(ctx context.Context, balancer string, enabled bool) error {
	_, err := change(ctx, o, modifyBalancer, balancer, o.elbv2.ModifyLoadBalancerAttributes, &elbv2.ModifyLoadBalancerAttributesInput{
		LoadBalancerArn: &balancer, Attributes: []types.LoadBalancerAttribute{{Key: aws.String(crossZoneAttribute), Value: aws.String(strconv.FormatBool(enabled))}},
	})
	if err != nil {
		return err
	}

	return o.awaitShown(ctx, "the setting for cross-zone load balancing", func(ctx context.Context) (bool, error) {
		now, err := o.IsCrossZone(ctx, balancer)
		return now == enabled, err
	})
}

// Unexpose undoes [Operator.Expose]. The listeners go first, and cross-zone load balancing last, for the reason that Expose gives.
func (o *Operator) Unexpose(ctx context.Context, want cloud.Exposure, before cloud.APIAccess) (err error) {
	ctx, cancel := context.WithTimeout(ctx, balancerTimeouts*o.timeout)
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
	ctx, cancel := context.WithTimeout(ctx, balancerTimeouts*o.timeout)
	defer cancel()
	name := kops.AWSName("api", o.cluster)
	defer func() { err = wrap(err, "delete the NLB %s", name) }()

	arn, err := o.findBalancer(ctx, name)
	if arn == "" {
		return err
	}
	lb, err := o.apiBalancer(ctx, arn)
	if found, err := exists(err); !found {
		return err
	}

	if err := o.deleteServices(ctx, lb, kopsServices); err != nil {
		return err
	}
	if err := o.revokeNewRules(ctx, want, before, true); err != nil {
		return err
	}
	if _, err := change(ctx, o, deleteBalancer, name, o.elbv2.DeleteLoadBalancer, &elbv2.DeleteLoadBalancerInput{LoadBalancerArn: &arn}); err != nil {
		return err
	}

	return o.awaitShown(ctx, "that it is deleted", func(ctx context.Context) (bool, error) {
		left, err := o.findBalancer(ctx, name)
		return left == "", err
	})
}

// findBalancer returns the ARN of the NLB with a name; empty if there is none.
func (o *Operator) findBalancer(ctx context.Context, name string) (arn string, _ error) {
	out, err := callUnrecorded(ctx, describeLoadBalancers, name, o.elbv2.DescribeLoadBalancers, &elbv2.DescribeLoadBalancersInput{Names: []string{name}})
	if found, err := exists(err); !found || len(out.LoadBalancers) == 0 {
		return "", err
	}

	return aws.ToString(out.LoadBalancers[0].LoadBalancerArn), nil
}

// deleteServices deletes a load balancer's listeners on some ports, or on all, and then the target groups of some services.
func (o *Operator) deleteServices(ctx context.Context, lb taggedBalancer, services []string, ports ...int32) error {
	listeners, err := o.listenersOf(ctx, aws.ToString(lb.LoadBalancerArn))
	if err != nil && !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	var groups []string
	for _, l := range listeners {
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
		if err := o.deleteListener(ctx, lb, l); err != nil {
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

func (o *Operator) deleteListener(ctx context.Context, lb taggedBalancer, l types.Listener) error {
	if _, err := change(ctx, o, deleteListener, aws.ToString(l.ListenerArn), o.elbv2.DeleteListener, &elbv2.DeleteListenerInput{ListenerArn: l.ListenerArn}); err != nil {
		return err
	}

	return o.awaitShown(ctx, "that the listener is deleted", func(ctx context.Context) (bool, error) {
		has, err := o.hasListener(ctx, lb, aws.ToInt32(l.Port))
		if errors.Is(err, cloud.ErrNotFound) { // nor is its load balancer left
			return true, nil
		}

		return !has, err
	})
}

// deleteTargetGroups deletes those of some target groups that are kOps's. It detaches them first, because an Auto Scaling group with a
// target group that does not exist launches no instance.
func (o *Operator) deleteTargetGroups(ctx context.Context, arns []string) error {
	own, err := o.kopsTargetGroups(ctx, arns)
	if err != nil || len(own) == 0 {
		return err
	}
	arns = lists.Map(own, func(g types.TargetGroup) string { return aws.ToString(g.TargetGroupArn) })
	if err := o.detachTargetGroups(ctx, arns); err != nil {
		return err
	}
	if err := o.awaitDetached(ctx, arns...); err != nil {
		return err
	}

	for _, arn := range arns {
		if _, err := change(ctx, o, deleteTargetGroup, arn, o.elbv2.DeleteTargetGroup, &elbv2.DeleteTargetGroupInput{TargetGroupArn: &arn}); err != nil {
			return err
		}
	}

	return o.awaitShown(ctx, "that the target groups are deleted", func(ctx context.Context) (bool, error) {
		left, err := o.kopsTargetGroups(ctx, arns)
		return len(left) == 0, err
	})
}
