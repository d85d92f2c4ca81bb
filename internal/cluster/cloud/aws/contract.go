package aws

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"reflect"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// PutPolicy creates or replaces an inline policy of one of the cluster's roles.
func (o *Operator) PutPolicy(ctx context.Context, role, name, document string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "add policy %s to role %s", name, role) }()

	if err := o.checkRoleHasClusterTag(ctx, role); err != nil {
		return err
	}
	before, _ := o.policyDocument(ctx, role, name) // without it, any document counts as the new one

	in := &iam.PutRolePolicyInput{RoleName: &role, PolicyName: &name, PolicyDocument: &document}
	if _, err := change(ctx, o, putRolePolicy, role, o.iam.PutRolePolicy, in); err != nil {
		return err
	}

	// IAM does not promise to return the very text that it was given, so a change of the text is enough.
	return o.awaitShown(ctx, "the policy", func(ctx context.Context) (bool, error) {
		now, err := o.policyDocument(ctx, role, name)
		return now != before || isSameJSON(now, document), err
	})
}

func isSameJSON(a, b string) bool {
	var first, second any
	if json.Unmarshal([]byte(a), &first) != nil || json.Unmarshal([]byte(b), &second) != nil {
		return false
	}

	return reflect.DeepEqual(first, second)
}

// DeletePolicy deletes an inline policy of one of the cluster's roles. A missing one is not an error.
func (o *Operator) DeletePolicy(ctx context.Context, role, name string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "remove policy %s from role %s", name, role) }()

	err = o.checkRoleHasClusterTag(ctx, role)
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	if _, err := change(ctx, o, deleteRolePolicy, role, o.iam.DeleteRolePolicy, &iam.DeleteRolePolicyInput{RoleName: &role, PolicyName: &name}); err != nil {
		return err
	}

	return o.awaitShown(ctx, "the role without the policy", func(ctx context.Context) (bool, error) {
		_, err := o.policyDocument(ctx, role, name)
		found, err := exists(err)

		return !found, err
	})
}

// policyDocument returns the text of an inline policy, which the API URL-encodes.
func (o *Operator) policyDocument(ctx context.Context, role, name string) (string, error) {
	out, err := callUnrecorded(ctx, getRolePolicy, role, o.iam.GetRolePolicy, &iam.GetRolePolicyInput{RoleName: &role, PolicyName: &name})
	if err != nil {
		return "", err
	}

	return url.PathUnescape(aws.ToString(out.PolicyDocument))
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

// DeleteClassic deletes a classic load balancer of the cluster's API, after [Operator.DetachClassic]; that of a Service is refused. One
// that is gone is no error.
func (o *Operator) DeleteClassic(ctx context.Context, name string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, balancerTimeouts*o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "delete classic load balancer %s", name) }()

	out, err := callUnrecorded(ctx, describeBalancerTags, name, o.elb.DescribeTags, &elb.DescribeTagsInput{LoadBalancerNames: []string{name}})
	if found, err := exists(err); !found {
		return err
	}
	if !slices.ContainsFunc(out.TagDescriptions, func(d elbtypes.TagDescription) bool { return hasAPIBalancerTags(d.Tags, o.cluster) }) {
		return o.errForeign("load balancer " + name)
	}

	if err := o.awaitDetached(ctx, name); err != nil {
		return err
	}
	if _, err := change(ctx, o, deleteBalancer, name, o.elb.DeleteLoadBalancer, &elb.DeleteLoadBalancerInput{LoadBalancerName: &name}); err != nil {
		return err
	}

	return o.awaitShown(ctx, "that it is deleted", func(ctx context.Context) (bool, error) {
		_, err := callUnrecorded(ctx, describeBalancerTags, name, o.elb.DescribeTags, &elb.DescribeTagsInput{LoadBalancerNames: []string{name}})
		found, err := exists(err)

		return !found, err
	})
}

func (o *Operator) clusterSecurityGroups(ctx context.Context) ([]ec2types.SecurityGroup, error) {
	in := &ec2.DescribeSecurityGroupsInput{Filters: []ec2types.Filter{filter("tag:"+tagCluster, o.cluster)}}
	return callPages(ctx, &recorder{}, describeSecurityGroups, tagCluster+"="+o.cluster, o.ec2.DescribeSecurityGroups, in, &in.NextToken,
		func(out *ec2.DescribeSecurityGroupsOutput) ([]ec2types.SecurityGroup, *string) {
			return out.SecurityGroups, out.NextToken
		})
}
