package azure

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// builtIn are the built-in roles that kOps assigns or assigned, by ID.
var builtIn = map[string]string{
	"8e3af657-a8ff-443c-a75c-2fe8c4bcb635": "Owner", // to every scale set, until 1.35
	"b24988ac-6180-42a0-ab88-20f7382dd24c": "Contributor",
	"ba92f5b4-2d11-453d-a403-e96b0029c9fe": "Storage Blob Data Contributor",
	"acdd72a7-3385-48ef-bd42-f606fba81ae7": "Reader",
	"2a2b9908-6ea1-4ae2-8e65-a410df84e7d1": "Storage Blob Data Reader",
}

// roles returns the role assignments of each scale set's identity in the subscription.
func (p *Provider) roles(ctx context.Context, s *survey.Survey, sets []scaleSet) []cloud.Role {
	found := make([][]cloud.Role, len(sets)) // at most one for each
	// errors are gaps, so none is returned
	_ = survey.Each(ctx, sets, func(ctx context.Context, i int, set scaleSet) error {
		if set.principal == "" {
			return nil
		}
		list, err := p.assignments(ctx, set.principal)
		if err != nil {
			s.Gap(cloud.GapPermissions, set.group, err.Error())
			return nil
		}
		r := cloud.Role{Name: set.name, Roles: []cluster.Role{set.role}, Kind: cloud.KindBinding}
		for _, a := range list {
			id := a.Properties.RoleDefinitionID
			id = strings.ToLower(id[strings.LastIndexByte(id, '/')+1:])
			name := cmp.Or(builtIn[id], "role "+id)
			r.Bindings = append(r.Bindings, name+" on "+a.Properties.Scope)
		}
		slices.Sort(r.Bindings)
		found[i] = []cloud.Role{r}
		return nil
	})
	return slices.Concat(found...)
}

// assignments lists the role assignments of a principal in the subscription.
func (p *Provider) assignments(ctx context.Context, principal string) ([]roleAssignment, error) {
	all, err := list[roleAssignment](ctx, p, "list the role assignments of "+principal, p.subscriptionURL(
		"/providers/Microsoft.Authorization/roleAssignments"+authorizationVersion+"&$filter=principalId eq '"+principal+"'"))
	return slices.DeleteFunc(all, func(a roleAssignment) bool { return !strings.EqualFold(a.Properties.PrincipalID, principal) }), err
}
