package aws

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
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

// DropVersions deletes the versions of a launch template older than keep, which becomes the default if an older one was.
// It returns how many it deleted.
func (o *Operator) DropVersions(ctx context.Context, template, keep string) (dropped int, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "delete versions before %s of launch template %s", keep, template) }()
	number, err := strconv.ParseInt(keep, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a version number: %w", keep, cloud.ErrUsage)
	}
	found, err := callUnrecorded(ctx, describeTemplates, template, o.ec2.DescribeLaunchTemplates, &ec2.DescribeLaunchTemplatesInput{LaunchTemplateIds: []string{template}})
	if err != nil {
		return 0, err
	}
	if len(found.LaunchTemplates) != 1 || tagsOf(found.LaunchTemplates[0].Tags)[tagCluster] != o.cluster {
		return 0, o.errForeign("launch template " + template)
	}
	if aws.ToInt64(found.LaunchTemplates[0].DefaultVersionNumber) < number {
		if _, err := callUnrecorded(ctx, modifyTemplate, template, o.ec2.ModifyLaunchTemplate, &ec2.ModifyLaunchTemplateInput{LaunchTemplateId: &template, DefaultVersion: &keep}); err != nil {
			return 0, err
		}
	}
	var old []string
	in := &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: &template, MaxResults: aws.Int32(200)}
	for {
		out, err := callUnrecorded(ctx, describeTemplateVersions, template, o.ec2.DescribeLaunchTemplateVersions, in)
		if err != nil {
			return 0, err
		}
		for _, v := range out.LaunchTemplateVersions {
			if n := aws.ToInt64(v.VersionNumber); n < number {
				old = append(old, strconv.FormatInt(n, 10))
			}
		}
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			break
		}
	}
	for some := range slices.Chunk(old, 200) {
		out, err := callUnrecorded(ctx, deleteVersions, template, o.ec2.DeleteLaunchTemplateVersions, &ec2.DeleteLaunchTemplateVersionsInput{LaunchTemplateId: &template, Versions: some})
		if err != nil {
			return dropped, err
		}
		dropped += len(out.SuccessfullyDeletedLaunchTemplateVersions)
		if bad := out.UnsuccessfullyDeletedLaunchTemplateVersions; len(bad) > 0 && bad[0].ResponseError != nil {
			return dropped, fmt.Errorf("version %d was not deleted: %s", aws.ToInt64(bad[0].VersionNumber), oneLine(aws.ToString(bad[0].ResponseError.Message)))
		}
	}
	return dropped, nil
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
		_, err = callUnrecorded(ctx, deleteClassic, name, o.elb.DeleteLoadBalancer, &elb.DeleteLoadBalancerInput{LoadBalancerName: &name})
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
