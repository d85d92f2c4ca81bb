package reconcile

import (
	"cmp"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// forecast works out which instances the remaining steps replace. An executor knows only which are outdated now, and most
// become outdated when an earlier step updates their launch template. The zero value is ready to use.
type forecast struct {
	updated map[cluster.Role]bool // an earlier step updates the role's launch templates
	rolled  map[cluster.Role]bool // an earlier step replaces all outdated instances of the role
	listed  []journal.Machine     // by earlier steps
}

// nextReplacements returns the running instances that the next step replaces, and how many it replaces in all. running is nil if the
// executor sees no instances; actions are the step's as of now.
func (f *forecast) nextReplacements(pl plan.Plan, s plan.Planned, running []journal.Machine, actions []Action) (instances []journal.Machine, total int) {
	if f.updated == nil {
		f.updated, f.rolled = map[cluster.Role]bool{}, map[cluster.Role]bool{}
	}

	for _, role := range pl.RolesUpdatedBy(s) {
		f.updated[role] = true
	}

	role := s.ID.Replaces()
	if role == "" {
		return nil, 0
	}

	for _, a := range actions {
		if m := (journal.Machine{Group: a.Group, Name: a.Node}); a.Node != "" && !slices.Contains(instances, m) {
			instances = append(instances, m)
		}
	}

	// Without an update ahead the executor's answer is complete, unless the operator picks the instances.
	operatorPicks := pl.Problem.Via == plan.Terraform && len(instances) == 0 && !s.Reverts
	known := !f.updated[role] && !operatorPicks
	if f.updated[role] && running != nil && replacesAll(pl, role) {
		instances = slices.DeleteFunc(slices.Clone(running), func(m journal.Machine) bool { return !pl.Problem.HasGroup(m.Group, role) })
		known = !f.rolled[role] // a second replacement is of instances that the first one launches
	}

	// A canary that is only launched leaves the old instance to the next step.
	if s.ID.IsCanary() {
		instances = slices.DeleteFunc(instances, func(m journal.Machine) bool {
			launches := func(a Action) bool { return a.Group == m.Group && runstate.IsCanaryLaunch(a.ID) }
			return pl.Problem.OnlyLaunchesCanary(m.Group) || slices.ContainsFunc(actions, launches)
		})
	}

	// The roll takes a group's canary by the lowest ID.
	slices.SortFunc(instances, func(a, b journal.Machine) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
	})
	instances = f.claim(instances, s.ID.IsCanary())
	f.rolled[role] = f.rolled[role] || !s.ID.IsCanary()

	if known {
		return instances, len(instances)
	}

	return instances, max(len(instances), s.Cost.Replaced)
}

// claim returns the instances that no earlier step replaces (for a canary, one per group) and marks them as taken.
func (f *forecast) claim(instances []journal.Machine, canary bool) (claimed []journal.Machine) {
	taken, hasCanary := make(map[journal.Machine]bool, len(f.listed)), map[string]bool{}
	for _, m := range f.listed {
		taken[m] = true
	}

	for _, m := range instances {
		if !taken[m] && !hasCanary[m.Group] {
			claimed, hasCanary[m.Group] = append(claimed, m), canary
		}
	}

	f.listed = append(f.listed, claimed...)
	return claimed
}

// replacesAll reports whether a plan replaces every node of a role. It may leave those that are already migrated.
func replacesAll(pl plan.Plan, role cluster.Role) bool {
	left := pl.Replaced.Workers
	if role == cluster.RoleControlPlane {
		left = pl.Replaced.ControlPlane
	}

	for _, g := range pl.Problem.Groups {
		if g.Role == role {
			left -= g.Size()
		}
	}

	return left >= 0
}
