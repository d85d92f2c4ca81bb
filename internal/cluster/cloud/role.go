package cloud

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

// WorkersRole returns the workers' role that kOps manages. It skips roles that instance groups supply through
// [cluster.Group.Profile].
func (o *Observation) WorkersRole(spec *cluster.Cluster) (Role, bool) {
	userProvided := map[string]bool{}
	for _, g := range o.Groups {
		if slices.ContainsFunc(spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name && s.Profile != "" }) {
			userProvided[g.Template.Permissions] = true
		}
	}
	userProvided["nodes."+spec.Name] = false // a profile may hold kOps's role, too
	return lists.Find(o.Roles, func(r Role) bool { return slices.Contains(r.Roles, cluster.RoleNode) && !userProvided[r.Name] })
}

// RoleOf returns the role that a group's new instances get.
func (o *Observation) RoleOf(g Group) (Role, bool) {
	return lists.Find(o.Roles, func(r Role) bool {
		return r.Name == g.Template.Permissions || g.Template.Permissions == "" && slices.Contains(r.Roles, g.Role)
	})
}
