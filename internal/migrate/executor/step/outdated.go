package step

import (
	"context"
	"reflect"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// IsOutdated reports whether an instance is not known to match its group's current launch template.
func IsOutdated(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew }

// IsOutdated reports whether an instance differs from the next one of its group. Outside AWS, an instance with the group's current boot
// configuration is up to date: there kOps creates new templates with the same contents.
func (e *Env) IsOutdated(g cloud.Group, i cloud.Instance) bool {
	return IsOutdated(i) && (e.OnAWS() || !hasCurrentBoot(g, i))
}

func hasCurrentBoot(g cloud.Group, i cloud.Instance) bool {
	return i.Boot != nil && reflect.DeepEqual(i.Boot, g.Template.Boot)
}

// NeedUpdate returns the instances that kops rolling-update cluster would replace (v1.36.2:pkg/cloudinstances/cloud_instance_group.go:83).
// On AWS it goes by the number of the launch template version, not by its contents.
func NeedUpdate(ctx context.Context, client typed.Client, groups []cloud.Group, onAWS bool) (ids []string, _ error) {
	nodes, err := listNodes(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		for _, i := range g.Living() {
			marked := false
			if n := nodes.ForInstance(i); n != nil {
				_, marked = n.Annotations[kops.NeedsUpdateAnnotation]
			}
			otherVersion := onAWS && i.Version != "" && i.Version != g.Template.Version
			old := i.Generation == cloud.GenerationOld && (onAWS || !hasCurrentBoot(g, i))
			if !g.Karpenter && (marked || otherVersion || old) {
				ids = append(ids, i.ID)
			}
		}
	}
	return ids, nil
}

// RollableInstances returns the instances of a group that a roll considers, apart from its warm pool. Outside AWS that
// includes stopped ones: nothing replaces them, and they would restart with their old configuration.
func (e *Env) RollableInstances(g cloud.Group) []cloud.Instance {
	if !e.OnAWS() {
		return g.Existing()
	}
	return g.Living()
}

// MustReplace reports whether a step has to replace an instance, if that is of the step's role.
func (e *Env) MustReplace(s plan.Planned, g cloud.Group, i cloud.Instance) bool {
	return e.needsSuccessor(s, g, i) || e.isSurplus(s, g, i)
}

func (e *Env) needsSuccessor(s plan.Planned, g cloud.Group, i cloud.Instance) bool {
	return e.IsOutdated(g, i) && !IsKept(s, g, i)
}

// isSurplus reports whether a worker is outside its group, which has no place left for it. A rollback attaches the original workers again,
// but an autoscaler may have made their group smaller meanwhile.
func (e *Env) isSurplus(s plan.Planned, g cloud.Group, i cloud.Instance) bool {
	if !i.Detached || g.Karpenter || g.Role != cluster.RoleNode || s.ID.Replaces() != cluster.RoleNode {
		return false
	}

	places := g.Desired
	for _, other := range g.Living() {
		comesFirst := !other.Detached || other.ID < i.ID
		if comesFirst && !e.needsSuccessor(s, g, other) {
			places--
		}
	}

	return places <= 0
}

// IsKept reports whether a step of a rollback leaves an instance from before the run's update alone. That needs the instance to find the
// API as the restored launch template does, which later steps rely on. Karpenter replaces its outdated nodes in any case.
func IsKept(s plan.Planned, g cloud.Group, i cloud.Instance) bool {
	if !s.KeepsNode(i.ID) || g.Karpenter {
		return false
	}

	return i.Boot != nil && bootconfig.Path(i.Boot) == bootconfig.Path(g.Template.Boot)
}

// InstancesToReplace returns the instances of a group that a step has to replace, apart from its warm pool.
func (e *Env) InstancesToReplace(s plan.Planned, g cloud.Group) (all []cloud.Instance) {
	for _, i := range e.RollableInstances(g) {
		if e.MustReplace(s, g, i) {
			all = append(all, i)
		}
	}

	return all
}

// OutdatedWarmPoolInstances returns the instances in a group's warm pool that have to be terminated.
func OutdatedWarmPoolInstances(g cloud.Group) []cloud.Instance {
	return slices.DeleteFunc(g.Warm(), func(i cloud.Instance) bool { return !IsOutdated(i) })
}
