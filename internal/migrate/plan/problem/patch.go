package problem

import (
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// setPatch records the patch of kOps that migrates, and what follows from it. r is the release that has configured the cluster.
func (p builder) setPatch(r kops.Release, a plan.Options) {
	version := p.Release().VersionOr(a.KopsVersion, a.PreviousKops)
	if version != p.Release().VersionAfter(a.PreviousKops) {
		p.OtherPatch = version
	}

	p.CNIRestarts = kops.CNIRestartBatches(p.Networking, r.VersionOr(a.PreviousKops, ""), version, p.NodeCount())
}
