package aws

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/smithy-go"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// TargetsOfGroup returns the targets of the target groups and Classic Load Balancers that an Auto Scaling group is attached to.
func (o *Operator) TargetsOfGroup(ctx context.Context, group string) (all []cloud.TargetGroup, err error) {
	defer func() { err = wrap(err, "read the load balancers of %s", group) }()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return nil, err
	}

	// A group may still name what is deleted.
	l := o.newLookup()
	for _, arn := range g.TargetGroupARNs {
		found, err := l.targetsOfARN(ctx, arn)
		if err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return nil, err
		}
		all = append(all, found...)
	}
	for _, name := range g.LoadBalancerNames {
		found, err := l.classicTargets(ctx, name)
		if err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return nil, err
		}
		all = append(all, found...)
	}

	return all, nil
}

func (l *lookup) targetsOfARN(ctx context.Context, arn string) ([]cloud.TargetGroup, error) {
	_, name, _ := strings.Cut(arn, ":targetgroup/")
	name, _, _ = strings.Cut(name, "/")

	targets, err := l.targetHealth(ctx, types.TargetGroup{TargetGroupArn: &arn, TargetGroupName: &name})
	return []cloud.TargetGroup{{Name: name, Targets: targets}}, err
}

// TargetsBehind returns the targets of the load balancer with a DNS name, or of the target group with an ARN. If the account has none,
// the error is [cloud.ErrNotFound].
func (o *Operator) TargetsBehind(ctx context.Context, dnsName string) (all []cloud.TargetGroup, err error) {
	defer func() { err = wrap(err, "read the load balancer %s", dnsName) }()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	if strings.HasPrefix(dnsName, "arn:") {
		found, err := o.newLookup().targetsOfARN(ctx, dnsName)
		if refusal, ok := errors.AsType[smithy.APIError](err); ok && refusal.ErrorCode() == "ValidationError" { // as for another account's
			return nil, cloud.ErrNotFound
		}
		return found, err
	}

	name, isELB := balancerNameOf(dnsName)
	if !isELB {
		return nil, fmt.Errorf("it is not one of Elastic Load Balancing: %w", cloud.ErrNotFound)
	}

	l := o.newLookup()
	found, err := l.listELBv2Balancers(ctx, &elbv2.DescribeLoadBalancersInput{Names: []string{name}})
	if errors.Is(err, cloud.ErrNotFound) || err == nil && len(found) == 0 {
		return l.classicTargets(ctx, name)
	}
	if err != nil {
		return nil, err
	}

	groups, err := l.targetGroups(ctx, &elbv2.DescribeTargetGroupsInput{LoadBalancerArn: found[0].LoadBalancerArn})
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		targets, err := l.targetHealth(ctx, g)
		if err != nil {
			return nil, err
		}
		all = append(all, cloud.TargetGroup{Name: aws.ToString(g.TargetGroupName), Targets: targets})
	}

	return all, nil
}

// newLookup returns a lookup that can read load balancers, and nothing else.
func (o *Operator) newLookup() *lookup {
	return &lookup{Provider: &Provider{cluster: o.cluster, elb: o.elb, elbv2: o.elbv2}}
}

// balancerNameOf returns the name of a load balancer from its DNS name, whose first label is NAME-ID or internal-NAME-ID. A name
// cannot begin with "internal-" (Elastic Load Balancing API Reference, CreateLoadBalancer).
func balancerNameOf(dnsName string) (name string, ok bool) {
	const longestName = 32

	label, domain, _ := strings.Cut(dnsName, ".")
	label = strings.TrimPrefix(label, "internal-")
	name, _, hasID := strings.CutLast(label, "-")
	if !hasID || name == "" || len(name) > longestName || !strings.Contains("."+domain, ".elb.") {
		return "", false
	}

	return name, true
}

// classicTargets returns the instances of a Classic Load Balancer, once for each port to which it sends.
func (l *lookup) classicTargets(ctx context.Context, name string) ([]cloud.TargetGroup, error) {
	found, err := l.classicBalancers(ctx, &elb.DescribeLoadBalancersInput{LoadBalancerNames: []string{name}})
	if err != nil {
		return nil, err
	}
	instances, err := l.classicTargetHealth(ctx, name)
	if err != nil {
		return nil, err
	}

	var listeners []elbtypes.ListenerDescription
	for _, lb := range found {
		listeners = append(listeners, lb.ListenerDescriptions...)
	}

	group := cloud.TargetGroup{Name: name}
	for _, t := range instances {
		if strings.Contains(t.Reason, "registration is still in progress") { // ELB API Reference, InstanceState
			t.Health = cloud.TargetInitial
		}
		for _, d := range listeners {
			if d.Listener != nil {
				t.Port = int(aws.ToInt32(d.Listener.InstancePort))
				group.Targets = append(group.Targets, t)
			}
		}
	}

	return []cloud.TargetGroup{group}, nil
}
