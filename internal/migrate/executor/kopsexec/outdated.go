package kopsexec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// isOutdated reports whether an instance is not known to match its group's current launch template.
func isOutdated(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew }

// describeOutdated continues a sentence about an instance for which [isOutdated] is true.
func describeOutdated(i cloud.Instance) string {
	if i.Generation == cloud.GenerationOld {
		return "is outdated"
	}
	return "cannot be compared with the current launch template"
}

// isOutdated reports whether an instance is to be replaced. Outside AWS, one that boots like the group's next is not:
// there kOps makes new templates whose contents are the same.
func (e *Executor) isOutdated(g cloud.Group, i cloud.Instance) bool {
	return isOutdated(i) && (e.Machines != nil || i.Boot == nil || !reflect.DeepEqual(i.Boot, g.Template.Boot))
}

// instances returns the instances of a group that a roll is concerned with, apart from its warm pool. Outside AWS that
// includes stopped ones: nothing replaces them, and they would start as what they were.
func (e *Executor) instances(g cloud.Group) []cloud.Instance {
	if e.Machines == nil {
		return g.Existing()
	}
	return g.Living()
}

// outdated returns the instances of a group that are to be replaced.
func (e *Executor) outdated(g cloud.Group) []cloud.Instance {
	return slices.DeleteFunc(e.instances(g), func(i cloud.Instance) bool { return !e.isOutdated(g, i) })
}

// outdatedWarm returns the outdated instances of a group's warm pool.
func outdatedWarm(g cloud.Group) []cloud.Instance {
	return slices.DeleteFunc(g.Warm(), func(i cloud.Instance) bool { return !isOutdated(i) })
}

// checkGenerations fails if it is not known which instances of a group are outdated. On AWS an instance whose launch
// template version was deleted is, but nothing can be said without the group's current version.
func (e *Executor) checkGenerations(g cloud.Group) error {
	for _, i := range e.outdated(g) {
		if i.Generation == cloud.GenerationUnknown && (e.Machines == nil || g.Template.Boot == nil || g.Karpenter) {
			return fmt.Errorf("cannot tell whether %s of %s is outdated; to see what is unreadable, run: muster describe cluster %s", i.ID, g.Name, e.Problem.Cluster)
		}
	}
	return nil
}
