//go:build linux

package aws

import (
	"context"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/iam"
)

// A statement is one of an identity-based policy. The product has an evaluator too; this one shares nothing with it.
type statement struct {
	Effect                string
	Action, NotAction     patterns
	Resource, NotResource patterns
	Condition             map[string]any
}

// patterns is a JSON string or a list of them, in which * and ? are wildcards.
type patterns []string

func (p *patterns) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	return json.Unmarshal(data, (*[]string)(p))
}

var wildcards = strings.NewReplacer(`\*`, ".*", `\?`, ".")

func (p patterns) match(flags, name string) bool {
	return slices.ContainsFunc(p, func(pattern string) bool {
		return regexp.MustCompile(flags + "^" + wildcards.Replace(regexp.QuoteMeta(pattern)) + "$").MatchString(name)
	})
}

func (s statement) applies(action, resource string) bool {
	const ignoreCase, exact = "(?i)", ""
	return (s.Action.match(ignoreCase, action) || s.NotAction != nil && !s.NotAction.match(ignoreCase, action)) &&
		(s.Resource.match(exact, resource) || s.NotResource != nil && !s.NotResource.match(exact, resource))
}

// allows denies by default, and lets an explicit deny override any allow (IAM User Guide, "Policy evaluation logic").
// It has no request context, so it decides every condition against the caller.
func allows(statements []statement, action, resource string) (allowed bool) {
	for _, s := range statements {
		switch {
		case !s.applies(action, resource):
		case s.Effect == "Deny":
			return false
		case len(s.Condition) == 0:
			allowed = true
		}
	}
	return allowed
}

// roleStatements returns the statements of a role's inline policies as they are now. kOps attaches no others by default.
func (c *Cloud) roleStatements(ctx context.Context, role string) ([]statement, error) {
	names, err := c.iam.ListRolePolicies(ctx, &iam.ListRolePoliciesInput{RoleName: &role})
	if err != nil {
		return nil, err
	}
	var all []statement
	for _, name := range names.PolicyNames {
		policy, err := c.iam.GetRolePolicy(ctx, &iam.GetRolePolicyInput{RoleName: &role, PolicyName: &name})
		if err != nil {
			return nil, err
		}
		text, err := url.PathUnescape(*policy.PolicyDocument)
		if err != nil {
			return nil, err
		}
		var document struct{ Statement []statement }
		if err := json.Unmarshal([]byte(text), &document); err != nil {
			return nil, err
		}
		all = append(all, document.Statement...)
	}
	return all, nil
}
