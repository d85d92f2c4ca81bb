package problem

import (
	"cmp"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// IsUpgrade reports whether the options ask for the upgrade of a cluster that has left gossip. r is the release that has last updated
// it. That may be the wanted one already, if an upgrade was aborted or begun by hand.
func IsUpgrade(c *cluster.Cluster, r kops.Release, stored plan.Stored, o *cloud.Observation, a plan.Options) bool {
	if a.Planned {
		return a.Upgrade
	}
	if a.ToKops == 0 || a.Via == plan.Lab || !hasLeftGossip(c, stored, o) {
		return false
	}

	var releases []kops.Release
	for _, g := range o.Groups {
		if hasNodesToReplace(roleOf(c, g)) {
			releases = append(releases, releaseOfTemplate(g, r))
			for _, i := range g.Living() {
				releases = append(releases, releaseOfInstance(g, i, r))
			}
		}
	}
	if len(releases) == 0 {
		return false
	}

	oldest := slices.Min(releases)
	needsTemporaryPolicy := oldest.Has(kops.OldNodeup)
	return oldest < a.ToKops && !needsTemporaryPolicy
}

func hasNodesToReplace(role cluster.Role) bool {
	return role == cluster.RoleNode || role == cluster.RoleControlPlane
}

// hasLeftGossip reports whether it is known that no step of a migration is left which an upgrade lacks.
func hasLeftGossip(c *cluster.Cluster, stored plan.Stored, o *cloud.Observation) bool {
	hasTemporaryPolicy := func(r cloud.Role) bool {
		_, has := r.Policies[cluster.TemporaryPolicyName(c.Name)]
		return has
	}
	if !c.UsesNoneDNS() || stored.Controller != cloud.No || ClassicOf(c, o) != nil || slices.ContainsFunc(o.Roles, hasTemporaryPolicy) {
		return false
	}

	gossips := func(i cloud.Instance) bool { return bootconfig.Path(i.Boot) == cloud.BootGossip }
	for _, g := range o.Groups {
		role := roleOf(c, g)
		if hasNodesToReplace(role) && !stored.Rendered[g.Name] || role == cluster.RoleNode && slices.ContainsFunc(g.Living(), gossips) {
			return false
		}
	}
	return true
}

// releaseOfTemplate returns the release whose nodeup a group's next instance runs. If the user data does not tell, that is last, the
// release that has last updated the cluster.
func releaseOfTemplate(g cloud.Group, last kops.Release) kops.Release {
	if g.Template.Boot == nil {
		return last
	}
	r, _ := kops.ParseAnyRelease(g.Template.Boot.KopsVersion)
	return cmp.Or(r, last)
}

// releaseOfInstance returns the release that has configured an instance. An outdated one that does not tell still has to be replaced.
func releaseOfInstance(g cloud.Group, i cloud.Instance, last kops.Release) kops.Release {
	if bootsLikeTemplate(i, g.Template) {
		return releaseOfTemplate(g, last)
	}
	r, _ := kops.ParseAnyRelease(i.LaunchedWith(g))
	return cmp.Or(r, kops.MigrationRelease)
}

// recordReleases records which of a group's nodes and launch templates an upgrade has reached. last is as for [releaseOfTemplate].
func (w *observer) recordReleases(g cloud.Group, last kops.Release) {
	classOf := func(r kops.Release) plan.Class {
		if r < w.p.Release() {
			return plan.Previous
		}
		return plan.None
	}

	template := classOf(releaseOfTemplate(g, last))
	if g.Role == cluster.RoleNode {
		w.state.WorkerTemplates |= plan.ClassSet(template)
	} else if template == plan.None {
		w.state.ControlPlaneTemplateNoGossip = true
	}
	w.observeOldTemplates(g)

	group := plan.Group{Name: g.Name, Role: g.Role, Live: map[string]int{}}
	for _, i := range g.Living() {
		c := classOf(releaseOfInstance(g, i, last))
		group.Live[w.p.NameOf(c)]++

		switch {
		case g.Role == cluster.RoleNode:
			w.state.RunningWorkers |= plan.ClassSet(c)
		case c == plan.Previous:
			w.state.ControlPlane.GossipKnown++
		default:
			w.state.ControlPlane.NoGossipKnown++
		}
	}
	for _, i := range g.Warm() { // the group's next node is one of them
		w.state.RunningWorkers |= plan.ClassSet(classOf(releaseOfInstance(g, i, last)))
	}

	w.p.Groups = append(w.p.Groups, group)
}
