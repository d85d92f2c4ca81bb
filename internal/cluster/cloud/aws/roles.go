package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// roles returns the roles of the groups' instance profiles, of templates and of running instances, and the name of each
// profile's role.
func (l *lookup) roles(ctx context.Context, groups []*group) ([]cloud.Role, map[string]string) {
	users := map[string]map[cluster.Role]bool{} // profiles with the roles of their groups
	use := func(profile string, role cluster.Role) {
		if profile == "" {
			return
		}
		if users[profile] == nil {
			users[profile] = map[cluster.Role]bool{}
		}
		users[profile][role] = true
	}
	for _, g := range groups {
		use(g.profile, g.Role)
		for _, m := range g.machines {
			use(m.profile, g.Role)
		}
	}
	var (
		mu      sync.Mutex // guards the maps below
		byName  = map[string]*cloud.Role{}
		profile = map[string]string{}
	)
	forEach(slices.Sorted(maps.Keys(users)), func(name string) {
		role, err := l.roleOf(ctx, name)
		if err != nil {
			l.addGap(cloud.GapPermissions, name, err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		profile[name] = role
		r, ok := byName[role]
		if !ok {
			r = &cloud.Role{Name: role, Kind: cloud.KindPolicy}
			byName[role] = r
		}
		r.Roles = slices.Compact(slices.Sorted(slices.Values(append(r.Roles, slices.Collect(maps.Keys(users[name]))...))))
	})
	names := slices.Sorted(maps.Keys(byName))
	forEach(names, func(name string) { l.addPolicies(ctx, byName[name]) })
	var all []cloud.Role
	for _, name := range names {
		all = append(all, *byName[name])
	}
	return all, profile
}

// roleOf returns the name of the role in an instance profile.
func (l *lookup) roleOf(ctx context.Context, profile string) (string, error) {
	out, err := call(ctx, &l.recorder, getProfile, profile, l.iam.GetInstanceProfile, &iam.GetInstanceProfileInput{InstanceProfileName: aws.String(profile)})
	if err != nil {
		return "", err
	}
	if out.InstanceProfile == nil || len(out.InstanceProfile.Roles) == 0 {
		return "", fmt.Errorf("the instance profile has no role: %w", cloud.ErrNotFound)
	}
	return aws.ToString(out.InstanceProfile.Roles[0].RoleName), nil
}

// addPolicies adds a role's inline and attached policies.
func (l *lookup) addPolicies(ctx context.Context, role *cloud.Role) {
	inParallel(
		func() {
			names, err := l.inlinePolicyNames(ctx, role.Name)
			if err != nil {
				l.addGap(cloud.GapPermissions, role.Name, err)
				return
			}
			role.Policies = map[string]string{}
			for _, name := range names {
				text, err := l.inlinePolicy(ctx, role.Name, name)
				if err != nil {
					l.addGap(cloud.GapPermissions, role.Name, err)
					continue
				}
				role.Policies[name] = text
			}
		},
		func() {
			attached, err := l.attachedPolicies(ctx, role.Name)
			if err != nil {
				l.addGap(cloud.GapPermissions, role.Name, err)
			}
			for _, a := range attached {
				p := cloud.AttachedPolicy{Name: aws.ToString(a.PolicyName)}
				if p.Document, err = l.managedPolicy(ctx, aws.ToString(a.PolicyArn)); err != nil {
					p.ReadError, p.Denied = err.Error(), errors.Is(err, cloud.ErrDenied)
				}
				role.Managed, role.Attached = append(role.Managed, p.Name), append(role.Attached, p)
			}
		},
	)
}

func (l *lookup) inlinePolicyNames(ctx context.Context, role string) (names []string, err error) {
	in := &iam.ListRolePoliciesInput{RoleName: aws.String(role)}
	return callPages(ctx, &l.recorder, listRolePolicies, role, l.iam.ListRolePolicies, in, &in.Marker,
		func(out *iam.ListRolePoliciesOutput) ([]string, *string) { return out.PolicyNames, out.Marker })
}

// inlinePolicy returns the document of a policy, which the API URL-encodes.
func (l *lookup) inlinePolicy(ctx context.Context, role, name string) (string, error) {
	out, err := call(ctx, &l.recorder, getRolePolicy, role+" "+name, l.iam.GetRolePolicy, &iam.GetRolePolicyInput{RoleName: aws.String(role), PolicyName: aws.String(name)})
	if err != nil {
		return "", err
	}
	text, err := url.PathUnescape(aws.ToString(out.PolicyDocument))
	if err != nil || text == "" {
		return "", fmt.Errorf("policy %s of role %s cannot be read", name, role)
	}
	return text, nil
}

// managedPolicy returns the document of a managed policy's default version, which the API URL-encodes.
func (l *lookup) managedPolicy(ctx context.Context, arn string) (string, error) {
	found, err := call(ctx, &l.recorder, getPolicy, arn, l.iam.GetPolicy, &iam.GetPolicyInput{PolicyArn: &arn})
	if err != nil {
		return "", err
	}
	if found.Policy == nil {
		return "", fmt.Errorf("policy %s has no default version", arn)
	}
	out, err := call(ctx, &l.recorder, getPolicyVersion, arn, l.iam.GetPolicyVersion, &iam.GetPolicyVersionInput{PolicyArn: &arn, VersionId: found.Policy.DefaultVersionId})
	if err != nil {
		return "", err
	}
	if out.PolicyVersion == nil || aws.ToString(out.PolicyVersion.Document) == "" {
		return "", fmt.Errorf("policy %s has no document", arn)
	}
	return url.PathUnescape(*out.PolicyVersion.Document)
}

// attachedPolicies returns the managed policies of a role, sorted by name.
func (l *lookup) attachedPolicies(ctx context.Context, role string) (all []types.AttachedPolicy, err error) {
	in := &iam.ListAttachedRolePoliciesInput{RoleName: aws.String(role)}
	all, err = callPages(ctx, &l.recorder, listAttached, role, l.iam.ListAttachedRolePolicies, in, &in.Marker,
		func(out *iam.ListAttachedRolePoliciesOutput) ([]types.AttachedPolicy, *string) {
			return out.AttachedPolicies, out.Marker
		})

	slices.SortFunc(all, func(a, b types.AttachedPolicy) int {
		return cmp.Compare(aws.ToString(a.PolicyName), aws.ToString(b.PolicyName))
	})
	return all, err
}
