package aws

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/smithy-go"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// PutPolicy creates or replaces an inline policy of one of the cluster's roles.
func (o *Operator) PutPolicy(ctx context.Context, role, name, document string) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	if err := o.checkRoleHasClusterTag(ctx, role); err != nil {
		return fmt.Errorf("add policy %s to role %s: %w", name, role, err)
	}
	_, err := callUnrecorded(ctx, putRolePolicy, role, o.iam.PutRolePolicy, &iam.PutRolePolicyInput{RoleName: &role, PolicyName: &name, PolicyDocument: &document})
	return wrap(err, "add policy %s to role %s", name, role)
}

// DeletePolicy deletes an inline policy of one of the cluster's roles. A missing one is not an error.
func (o *Operator) DeletePolicy(ctx context.Context, role, name string) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	err := o.checkRoleHasClusterTag(ctx, role)
	if err == nil {
		_, err = callUnrecorded(ctx, deleteRolePolicy, role, o.iam.DeleteRolePolicy, &iam.DeleteRolePolicyInput{RoleName: &role, PolicyName: &name})
	}
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}
	return wrap(err, "remove policy %s from role %s", name, role)
}

func (o *Operator) checkRoleHasClusterTag(ctx context.Context, role string) error {
	out, err := callUnrecorded(ctx, getRole, role, o.iam.GetRole, &iam.GetRoleInput{RoleName: &role})
	if err != nil {
		return err
	}
	if out.Role == nil || !slices.ContainsFunc(out.Role.Tags, func(t iamtypes.Tag) bool {
		return aws.ToString(t.Key) == tagCluster && aws.ToString(t.Value) == o.cluster
	}) {
		return o.errForeign("role " + role)
	}
	return nil
}

// DeleteClassic deletes a classic load balancer of the cluster's API; that of a
// Service is refused. One that is gone is no error.
func (o *Operator) DeleteClassic(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	out, err := callUnrecorded(ctx, describeBalancerTags, name, o.elb.DescribeTags, &elb.DescribeTagsInput{LoadBalancerNames: []string{name}})
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}
	if err == nil && !slices.ContainsFunc(out.TagDescriptions, func(d elbtypes.TagDescription) bool { return hasAPIBalancerTags(d.Tags, o.cluster) }) {
		err = o.errForeign("load balancer " + name)
	}
	if err == nil {
		_, err = callUnrecorded(ctx, deleteBalancer, name, o.elb.DeleteLoadBalancer, &elb.DeleteLoadBalancerInput{LoadBalancerName: &name})
	}
	return wrap(err, "delete classic load balancer %s", name)
}

func (o *Operator) clusterSecurityGroups(ctx context.Context) ([]ec2types.SecurityGroup, error) {
	in := &ec2.DescribeSecurityGroupsInput{Filters: []ec2types.Filter{filter("tag:"+tagCluster, o.cluster)}}
	var all []ec2types.SecurityGroup
	for {
		out, err := callUnrecorded(ctx, describeSecurityGroups, tagCluster+"="+o.cluster, o.ec2.DescribeSecurityGroups, in)
		if err != nil {
			return nil, err
		}
		all = append(all, out.SecurityGroups...)
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			return all, nil
		}
	}
}

// authorizeRule adds a rule. An existing one is not an error.
func (o *Operator) authorizeRule(ctx context.Context, sg string, p ec2types.IpPermission) error {
	_, err := o.ec2.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{GroupId: &sg, IpPermissions: []ec2types.IpPermission{p}})
	if api, ok := errors.AsType[smithy.APIError](err); ok && strings.HasSuffix(api.ErrorCode(), ".Duplicate") {
		return nil
	}
	if err != nil {
		return classifyError(authorizeIngress, err, nil)
	}
	return nil
}
