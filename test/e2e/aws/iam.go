//go:build linux

package aws

import (
	"context"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/muster-dev/muster/internal/testing/iamtest"
)

// roleAllows evaluates a role's inline policies as they are now. kOps attaches no others by default. Condition keys are
// not derived from requests, so every condition counts against the caller.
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
	return iamtest.Allows(policies, iamtest.Call{Action: call.action, Resource: call.resource})
}
