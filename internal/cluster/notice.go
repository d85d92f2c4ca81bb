package cluster

import (
	"fmt"

	"github.com/muster-dev/muster/internal/kops"
)

// GossipNotice returns a warning about when kOps drops support for the cluster, given the release that last updated it
// (0 if unknown, or too old). It is empty for clusters that do not gossip.
func (c *Cluster) GossipNotice(r kops.Release) string {
	if c.UsesNoneDNS() || !IsGossipName(c.Name) {
		return ""
	}
	common := fmt.Sprintf("%s uses gossip, which is deprecated since kOps %s and not supported by kOps %s; migrate with kOps %s",
		c.Name, kops.GossipDeprecatedRelease, kops.FirstReleaseWithoutGossip, kops.MigrationRelease)
	switch {
	case r == 0:
		return fmt.Sprintf("%s. Its kOps version is unknown or older than %s: run muster plan for the steps", common, kops.OldestKnownRelease)
	case r.Has(kops.WorkersAlwaysGossip):
		return fmt.Sprintf("%s. It is on kOps %s, and a plain kops update with %s can cut nodes off from the API: run muster plan for the steps", common, r, kops.MigrationRelease)
	case r.Has(kops.Hybrid):
		return fmt.Sprintf("%s. It is on kOps %s: migrate it to None before you use a newer kOps; run muster plan for the steps", common, r)
	default:
		return fmt.Sprintf("%s. kOps %s has already updated it: go back to kOps %s, and run muster plan for the steps", common, r, kops.MigrationRelease)
	}
}
