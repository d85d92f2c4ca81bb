package replace

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

const notRestored = "the original launch templates are not restored yet"

// describeUnchanged explains why an instance with another launch template version is not replaced.
func describeUnchanged(g cloud.Group, i cloud.Instance) string {
	return fmt.Sprintf("%s is not replaced: its launch template version %s has the same contents as version %s", i.ID, i.Version, g.Template.Version)
}

// rollbackReason explains why a rollback replaces an instance, since the migration may not have touched every node.
func (r *Replacer) rollbackReason(g cloud.Group, i cloud.Instance) string {
	switch {
	case g.Karpenter:
		return ", whose user data differs from the restored nodeup script"
	case g.Template.Version == "", !kops.On(r.env.Problem.Cloud).HasTemplates:
		return ""
	case i.Generation == cloud.GenerationOld && i.Version != "":
		return fmt.Sprintf(", whose launch template version %s differs from the restored one", i.Version)
	}
	return ", because it cannot be compared with the current launch template"
}

// CheckRestored checks that a role's launch templates are the original ones, and lists the instances that are from other versions.
func (r *Replacer) CheckRestored(w step.Snapshot, role cluster.Role) (journal.Verdict, string) {
	v, why := r.env.InAllStates(w, func(s plan.State) bool { return r.env.Problem.TemplatesRestored(s, role) })
	if v != journal.Pass {
		return v, cmp.Or(why, "they still have the migration's configuration")
	}
	var descriptions []string
	for _, g := range w.GroupsOf(role) {
		for _, i := range g.Living() {
			switch {
			case step.IsOutdated(i):
				descriptions = append(descriptions, "outdated: "+i.ID+r.rollbackReason(g, i))
			case i.Version != "" && i.Version != g.Template.Version:
				descriptions = append(descriptions, describeUnchanged(g, i))
			}
		}
	}
	if len(descriptions) == 0 {
		return journal.Pass, "every node matches its instance group's launch template"
	}
	return journal.Pass, strings.Join(descriptions, "; ")
}

// AreRestored reports whether a role's launch templates are known to be the original ones.
func (r *Replacer) AreRestored(w step.Snapshot, role cluster.Role) bool {
	v, _ := r.CheckRestored(w, role)
	return v == journal.Pass
}

// requireRestored fails while the launch templates of a step's role are not the original ones, since new nodes would need replacing
// again. With the error it returns the expected actions, for a dry run.
func (r *Replacer) requireRestored(w step.Snapshot, s plan.Planned) (expected []reconcile.Action, err error) {
	role := s.ID.Replaces()
	if r.AreRestored(w, role) {
		return nil, nil
	}

	var undecided []string
	for _, g := range w.GroupsOf(role) {
		for _, i := range g.Living() {
			switch {
			case s.KeepsNode(i.ID) && !g.Karpenter:
			case step.IsOutdated(i):
				undecided = append(undecided, fmt.Sprintf("%s (version %s)", i.ID, i.Version))
			default:
				what := fmt.Sprintf("replace %s of %s, launched from launch template version %s", i.ID, g.Name, i.Version)
				expected = append(expected, reconcile.Action{Group: g.Name, Node: i.ID, What: what})
			}
		}
	}

	if len(undecided) == 0 {
		return expected, errors.New(notRestored)
	}
	return expected, fmt.Errorf("%s; these instances are replaced only if they differ from the restored launch template: %s", notRestored, strings.Join(undecided, ", "))
}
