package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

// A group is an instance group of the original that the copy has too.
type group struct {
	cluster.Group        // of the original
	spec          object // of the copy
	size          int    // of the copy
}

// copyGroups returns the copy's instance groups: first the whole control plane, and then one group of each other kind.
// The largest group stands for its kind, because small groups tend to have the expensive instance types.
func (c *copier) copyGroups() []group {
	var groups []group
	nameOfKind := map[string]string{}

	for _, original := range slices.SortedStableFunc(slices.Values(c.original.Groups), compareImportance) {
		g := group{Group: original, spec: c.copyFields("spec", c.groups[original.Name]), size: min(original.MinSize, 1)}
		kind := c.kindOf(g)
		other, hasOther := nameOfKind[kind]

		switch {
		case g.Role == cluster.RoleControlPlane:
			g.size = g.Size()
		case hasOther:
			c.leaveOut(g.Name, "The instance group "+other+" stands for the others of its kind")
			continue
		}

		groups = append(groups, g)
		nameOfKind[kind] = g.Name
	}

	c.ensureTwoWorkers(groups)
	for _, g := range groups {
		c.writeSize(g)
	}

	return groups
}

func isBastion(g group) bool { return g.Role == cluster.RoleBastion }

// compareImportance sorts the control plane first, and then larger groups before smaller ones.
func compareImportance(a, b cluster.Group) int {
	aIsControlPlane, bIsControlPlane := a.Role == cluster.RoleControlPlane, b.Role == cluster.RoleControlPlane

	if aIsControlPlane || bIsControlPlane {
		return lists.TrueFirst(aIsControlPlane, bIsControlPlane)
	}
	return cmp.Or(cmp.Compare(b.MinSize, a.MinSize), cmp.Compare(b.MaxSize, a.MaxSize))
}

// kindOf returns the same text for groups whose copied specs differ only in their zones, their sizes and the size of their instances.
func (c *copier) kindOf(g group) string {
	kind := maps.Clone(g.spec)
	for _, field := range []string{"minSize", "maxSize", "rootVolumeSize", "warmPool"} {
		delete(kind, field)
	}
	if g.Image != "" { // otherwise the instance type selects the architecture
		delete(kind, "machineType")
	}

	return fmt.Sprint(kind, c.isPrivate(g.Group), g.spec["warmPool"] != nil)
}

// ensureTwoWorkers enlarges the first group of workers if the copy has fewer than two. The two replicas of some add-ons need different
// nodes, and a cluster does not validate while one of them is pending
// (v1.35.1:upup/models/cloudup/resources/addons/metrics-server.addons.k8s.io/k8s-1.11.yaml.template:204).
func (c *copier) ensureTwoWorkers(groups []group) {
	workers := 0
	for _, g := range groups {
		if g.Role == cluster.RoleNode {
			workers += g.size
		}
	}

	first := slices.IndexFunc(groups, func(g group) bool { return g.Role == cluster.RoleNode })
	if first < 0 || workers >= 2 {
		return
	}

	if workers == 0 {
		c.notef("All of the original's groups of workers have the minimum size 0. The copy needs workers to validate, so it runs two in %s.", groups[first].Name)
	}
	groups[first].size = 2
}

// writeSize fixes a group's size, so that no autoscaler and no warm pool starts an instance that the list of costs lacks.
func (c *copier) writeSize(g group) {
	g.spec["minSize"], g.spec["maxSize"] = g.size, g.size
	if !c.hasWarmPool(g) {
		return
	}

	// A group with the minimum 0 inherits the cluster's, even if its maximum turns the pool off (v1.35.1:pkg/apis/kops/cluster.go:1164).
	// So only groups have a minimum in the copy.
	pool := ensureObject(g.spec, "warmPool")
	inherited := objectAt(c.spec, "warmPool")["minSize"]
	if pool["minSize"] == nil && inherited != nil {
		pool["minSize"] = inherited
	}
	limitToOne(pool, "minSize", "maxSize")

	if g.size == 0 {
		pool["minSize"], pool["maxSize"] = 0, 0
	}
}

func (c *copier) hasWarmPool(g group) bool {
	return g.Role == cluster.RoleNode && (g.spec["warmPool"] != nil || c.spec["warmPool"] != nil)
}

// limitToOne lowers the numbers in some fields of a mapping, which may be nil.
func limitToOne(o object, fields ...string) {
	for _, field := range fields {
		if n, isSet := o[field].(float64); isSet {
			o[field] = min(n, 1)
		}
	}
}
