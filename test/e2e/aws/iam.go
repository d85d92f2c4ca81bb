//go:build linux

package aws

import (
	"context"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/muster-dev/muster/internal/testing/iamtest"
)

// roleAllows evaluates a role's inline policies as they are now. kOps attaches no others by default.
func (c *Cloud) roleAllows(ctx context.Context, role string, call call) (bool, error) {
	names, err := c.iam.ListRolePolicies(ctx, &iam.ListRolePoliciesInput{RoleName: &role})
	if err != nil {
		return false, err
	}
	policies := map[string]string{}
	for _, name := range names.PolicyNames {
		policy, err := c.iam.GetRolePolicy(ctx, &iam.GetRolePolicyInput{RoleName: &role, PolicyName: &name})
		if err != nil {
			return false, err
		}
		if policies[name], err = url.PathUnescape(*policy.PolicyDocument); err != nil {
			return false, err
		}
	}
	return iamtest.Allows(policies, iamtest.Call{Action: call.action, Resource: call.resource, Context: c.conditionKeys(call)})
}

// conditionKeys returns the tags of the resource, for the two calls of a node that kOps allows on a condition. They are taken from the
// instance that the call names: kOps gives its volumes and its Auto Scaling group the same tags for cluster and role. For any other call
// the keys are unknown, and every condition counts against the caller.
func (c *Cloud) conditionKeys(call call) map[string]string {
	i := c.Instance(call.form.Get("InstanceId"))
	if i == nil || call.action != "ec2:AttachVolume" && call.action != "autoscaling:CompleteLifecycleAction" {
		return nil
	}
	keys := map[string]string{}
	for key, value := range i.Tags {
		keys["aws:ResourceTag/"+key] = value
	}
	return keys
}
