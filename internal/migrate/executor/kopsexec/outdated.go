package kopsexec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// isOutdated reports whether an instance is not known to match its group's current launch template.
func isOutdated(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew }

// describeOutdated returns the predicate of a sentence about an instance for which [isOutdated] is true.
func describeOutdated(i cloud.Instance) string {
	if i.Generation == cloud.GenerationOld {
		return "is outdated"
	}
	return "cannot be compared with the current launch template"
}

// isOutdated reports whether an instance must be replaced. Outside AWS, an instance with the group's current boot
// configuration is up to date: there kOps creates new templates with the same contents.
func (e *Executor) isOutdated(g cloud.Group, i cloud.Instance) bool {
	return isOutdated(i) && (e.Machines != nil || i.Boot == nil || !reflect.DeepEqual(i.Boot, g.Template.Boot))
}

// rollableInstances returns the instances of a group that a roll considers, apart from its warm pool. Outside AWS that
// includes stopped ones: nothing replaces them, and they would restart with their old configuration.
func (e *Executor) rollableInstances(g cloud.Group) []cloud.Instance {
	if e.Machines == nil {
		return g.Existing()
	}
	return g.Living()
}

func (e *Executor) outdatedInstances(g cloud.Group) []cloud.Instance {
	return slices.DeleteFunc(e.rollableInstances(g), func(i cloud.Instance) bool { return !e.isOutdated(g, i) })
}

func outdatedWarmPoolInstances(g cloud.Group) []cloud.Instance {
	return slices.DeleteFunc(g.Warm(), func(i cloud.Instance) bool { return !isOutdated(i) })
}

// checkTemplateVersionsKnown fails if it is unknown which instances of a group are outdated. On AWS an instance whose
// launch template version was deleted counts as outdated, provided that the group's current version is known.
func (e *Executor) checkTemplateVersionsKnown(g cloud.Group) error {
	for _, i := range e.outdatedInstances(g) {
		if i.Generation == cloud.GenerationUnknown && (e.Machines == nil || g.Template.Boot == nil || g.Karpenter) {
			return fmt.Errorf("cannot tell whether %s of %s is outdated; to see what is unreadable, run: muster describe cluster %s", i.ID, g.Name, e.Problem.Cluster)
		}
	}
	return nil
}
