package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// copyGroups returns the specs of the copy's instance groups by name: the whole control plane, and one instance of each other kind.
// The largest group stands for its kind, because small groups tend to have the expensive instance types.
func (c *copier) copyGroups() map[string]object {
	copied, nameOfKind := map[string]object{}, map[string]string{}
	var workers []object // the groups that have a worker
	largestFirst := func(a, b cluster.Group) int { return cmp.Compare(b.MinSize, a.MinSize) }
	for _, g := range slices.SortedStableFunc(slices.Values(c.original.Groups), largestFirst) {
		spec := c.copyFields("spec", c.groups[g.Name])
		size := g.Size()
		if g.Role != cluster.RoleControlPlane {
			size = min(size, 1)
		}
		spec["minSize"], spec["maxSize"] = size, size
		limitToOne(objectAt(spec, "warmPool"), "minSize", "maxSize")
		kind := c.kindOf(g, spec)
		if other, exists := nameOfKind[kind]; exists && g.Role != cluster.RoleControlPlane {
			c.leaveOut(g.Name, "The instance group "+other+" stands for the others of its kind")
			continue
		}
		copied[g.Name], nameOfKind[kind] = spec, g.Name
		if g.Role == cluster.RoleNode && size > 0 {
			workers = append(workers, spec)
		}
	}
	// The two replicas of some add-ons need different nodes, and a cluster does not validate while one of them is pending
	// (v1.35.1:upup/models/cloudup/resources/addons/metrics-server.addons.k8s.io/k8s-1.11.yaml.template:204).
	if len(workers) == 1 {
		workers[0]["minSize"], workers[0]["maxSize"] = 2, 2
	}
	return copied
}

// kindOf returns the same text for groups whose copied specs differ only in their zones and in the size of their instances.
func (c *copier) kindOf(g cluster.Group, spec object) string {
	kind := maps.Clone(spec)
	for _, field := range []string{"subnets", "zones", "rootVolumeSize"} {
		delete(kind, field)
	}
	if g.Image != "" { // otherwise the instance type selects the architecture
		delete(kind, "machineType")
	}
	subnetTypes := map[string]bool{}
	for _, s := range c.original.Subnets {
		if slices.Contains(g.Subnets, s.Name) {
			subnetTypes[s.Type] = true
		}
	}
	return fmt.Sprint(kind, subnetTypes)
}

// limitToOne lowers the numbers in some fields of a mapping, which may be nil.
func limitToOne(o object, fields ...string) {
	for _, field := range fields {
		if n, isSet := o[field].(float64); isSet {
			o[field] = min(n, 1)
		}
	}
}
