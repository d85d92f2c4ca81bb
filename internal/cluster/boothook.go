package cluster

import "slices"

// Boothook names the part of a group's user-data by which Muster gives its nodes a list of the control plane's addresses.
const Boothook = "muster-boothook"

// WorkersHaveBoothook reports whether kOps has no API address for the workers, and all of them get the control plane's
// addresses from the [Boothook] instead.
func (c *Cluster) WorkersHaveBoothook() bool {
	workers := c.GroupsOf(RoleNode)
	return !c.AddressesForWorkers() && len(workers) > 0 && !slices.ContainsFunc(workers, func(g Group) bool { return !g.Listed })
}
