package aws

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// This file lets an NLB register the successor of a control-plane node while it boots, and send it no requests. A registration takes
// minutes, which would otherwise be a part of the outage.
//
// kOps's health check of the API is a TCP connection, and an API server that waits for etcd accepts those. It completes no TLS
// handshake, so it fails an HTTPS check. One that works passes with any answer, which without credentials is 401.
const strictCheckCodes = "200-499"

// TightenHealthCheck makes the API's target groups of a group check over HTTPS, until [Operator.RestoreHealthCheck]. It leaves a health
// check that is not kOps's as it is.
func (o *Operator) TightenHealthCheck(ctx context.Context, group string) (err error) {
	defer func() { err = wrap(err, "change the health check of %s", group) }()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	own, err := o.kopsTargetGroups(ctx, g.TargetGroupARNs)
	for _, tg := range own {
		if hasKopsAPICheck(tg) {
			err = errors.Join(err, o.setHealthCheck(ctx, &elbv2.ModifyTargetGroupInput{
				TargetGroupArn: tg.TargetGroupArn, HealthCheckProtocol: types.ProtocolEnumHttps,
				HealthCheckPath: aws.String(cloud.StrictCheckPath), Matcher: &types.Matcher{HttpCode: aws.String(strictCheckCodes)},
			}))
		}
	}
	return err
}

// RestoreHealthCheck undoes [Operator.TightenHealthCheck], and otherwise changes nothing.
func (o *Operator) RestoreHealthCheck(ctx context.Context, group string) (err error) {
	defer func() { err = wrap(err, "restore the health check of %s", group) }()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	return o.restoreHealthChecks(ctx, g.TargetGroupARNs...)
}

// restoreHealthChecks does that in the target groups with some ARNs.
func (o *Operator) restoreHealthChecks(ctx context.Context, arns ...string) error {
	own, err := o.kopsTargetGroups(ctx, arns)
	for _, tg := range own {
		if hasStrictCheck(tg) {
			err = errors.Join(err, o.setHealthCheck(ctx, &elbv2.ModifyTargetGroupInput{TargetGroupArn: tg.TargetGroupArn, HealthCheckProtocol: types.ProtocolEnumTcp}))
		}
	}
	return err
}

// setHealthCheck waits for its result, by which [Operator.Withhold] and [Operator.RestoreHealthCheck] decide.
func (o *Operator) setHealthCheck(ctx context.Context, in *elbv2.ModifyTargetGroupInput) error {
	arn := aws.ToString(in.TargetGroupArn)
	if _, err := change(ctx, o, modifyHealthCheck, arn, o.elbv2.ModifyTargetGroup, in); err != nil {
		return err
	}

	return o.awaitShown(ctx, "the health check", func(ctx context.Context) (bool, error) {
		now, err := o.kopsTargetGroups(ctx, []string{arn})
		return len(now) == 1 && now[0].HealthCheckProtocol == in.HealthCheckProtocol, err
	})
}

// Withhold keeps requests from an instance that boots. The instance stays registered where a health check does that, and is
// deregistered from all else. leftAPI reports whether that includes a target group of the API.
func (o *Operator) Withhold(ctx context.Context, id string) (leftAPI bool, err error) {
	defer func() { err = wrap(err, "keep requests from instance %s", id) }()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	targets, classics, err := o.registrations(ctx, id)
	if err != nil {
		return false, err
	}
	own, err := o.kopsTargetGroups(ctx, targets)
	if err != nil {
		return false, err
	}
	var failedChecks []string
	for _, tg := range own {
		arn := aws.ToString(tg.TargetGroupArn)
		switch stays, err := o.getsNoRequests(ctx, tg, id); {
		case err != nil:
			return false, err
		case stays:
			targets = slices.DeleteFunc(targets, func(other string) bool { return other == arn })
		case servesAPI(tg):
			failedChecks = append(failedChecks, arn)
		}
	}
	if err := o.deregisterFrom(ctx, targets, classics, id); err != nil {
		return false, err
	}
	// An API server that allows only TLS 1.3 fails the strict check although it works.
	return len(failedChecks) > 0, o.restoreHealthChecks(ctx, failedChecks...)
}

// getsNoRequests reports whether the health check of a target group keeps requests from an instance that boots. A target group
// without a healthy target sends requests to all. Ports other than the API's stay closed until the instance works.
func (o *Operator) getsNoRequests(ctx context.Context, tg types.TargetGroup, id string) (bool, error) {
	if servesAPI(tg) && !hasStrictCheck(tg) {
		return false, nil
	}
	out, err := callUnrecorded(ctx, describeTargetHealth, aws.ToString(tg.TargetGroupArn), o.elbv2.DescribeTargetHealth,
		&elbv2.DescribeTargetHealthInput{TargetGroupArn: tg.TargetGroupArn})
	if err != nil {
		return false, err
	}
	var healthy []string
	for _, d := range out.TargetHealthDescriptions {
		if d.Target != nil && d.TargetHealth != nil && d.TargetHealth.State == types.TargetHealthStateEnumHealthy {
			healthy = append(healthy, aws.ToString(d.Target.Id))
		}
	}
	return len(healthy) > 0 && !slices.Contains(healthy, id), nil
}

// kopsTargetGroups returns those of some target groups that exist, and that kOps has created for the cluster's load balancer.
func (o *Operator) kopsTargetGroups(ctx context.Context, arns []string) ([]types.TargetGroup, error) {
	if len(arns) == 0 {
		return nil, nil
	}

	own, err := o.readKopsTargetGroups(ctx, arns)
	if !errors.Is(err, cloud.ErrNotFound) {
		return own, err
	}

	// The call fails as a whole if one of them is deleted.
	for _, arn := range arns {
		one, err := o.readKopsTargetGroups(ctx, []string{arn})
		if err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return nil, err
		}
		own = append(own, one...)
	}

	return own, nil
}

func (o *Operator) readKopsTargetGroups(ctx context.Context, arns []string) ([]types.TargetGroup, error) {
	out, err := callUnrecorded(ctx, describeTargetGroups, arns[0], o.elbv2.DescribeTargetGroups, &elbv2.DescribeTargetGroupsInput{TargetGroupArns: arns})
	if err != nil {
		return nil, err
	}
	tags, err := tagsByARN(ctx, &recorder{}, o.elbv2.DescribeTags, arns[0], arns)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(out.TargetGroups, func(tg types.TargetGroup) bool {
		has := tags[aws.ToString(tg.TargetGroupArn)]
		return has[tagCluster] != o.cluster || !slices.ContainsFunc(kopsServices, func(service string) bool { return has[tagName] == kops.AWSName(service, o.cluster) })
	}), nil
}

func servesAPI(tg types.TargetGroup) bool { return aws.ToInt32(tg.Port) == kops.APIPort }

func hasKopsAPICheck(tg types.TargetGroup) bool {
	return servesAPI(tg) && tg.HealthCheckProtocol == types.ProtocolEnumTcp && slices.Contains([]string{"", "traffic-port", "443"}, aws.ToString(tg.HealthCheckPort))
}

func hasStrictCheck(tg types.TargetGroup) bool {
	return tg.HealthCheckProtocol == types.ProtocolEnumHttps && aws.ToString(tg.HealthCheckPath) == cloud.StrictCheckPath
}
