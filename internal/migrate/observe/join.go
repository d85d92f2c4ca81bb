package observe

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// CheckNewNodesJoin is a run's check after an update: a new instance of every group would join, by the audit's chain from boot to node,
// and the add-on manifests match their channel. Call it after [Cluster.Observe]. It reads what [Cluster.AuditBoot] does.
func (c *Cluster) CheckNewNodesJoin(ctx context.Context) (verdict journal.Verdict, reason string) {
	verdict, reason, unknownLink := c.checkChain(ctx)
	if verdict == journal.Pass && unknownLink != "" {
		return journal.Unknown, unknownLink
	}
	return verdict, reason
}

// CheckNoLinkBroken is a weaker [Cluster.CheckNewNodesJoin] for clouds on which not every link of the boot chain can be
// checked: unknown links pass, and the canary verifies them.
func (c *Cluster) CheckNoLinkBroken(ctx context.Context) (verdict journal.Verdict, reason string) {
	verdict, reason, unknownLink := c.checkChain(ctx)
	if verdict == journal.Pass && unknownLink != "" {
		reason = "no problem found, but not every requirement can be checked on this cloud, so only the canary will tell (" + unknownLink + ")"
	}
	return verdict, reason
}

// checkChain checks that a new instance of every group would join. An unmet requirement or an add-on mismatch fails;
// unreadable boot objects are unknown. On a pass, unknownLink describes the first requirement that is unknown, if any.
func (c *Cluster) checkChain(ctx context.Context) (verdict journal.Verdict, reason, unknownLink string) {
	in := c.AuditBoot(ctx)
	in.Now = time.Now()
	for _, g := range in.Verdicts() {
		switch {
		case g.BrokenLink == audit.LinkObjects:
			return journal.Fail, fmt.Sprintf("%s: %s; %s", g.Name, g.Link(g.BrokenLink).Detail, in.RestoreObjectsAdvice(g.Name)), ""
		case g.Joinable == audit.DoesNotJoin:
			return journal.Fail, fmt.Sprintf("%s: %s: %s", g.Name, g.BrokenLink, g.Link(g.BrokenLink).Detail), ""
		case g.Joinable == audit.Unknown && unknownLink == "":
			unknownLink = g.Name + ": " + g.DecidingReason()
		}
	}
	if observed, next := in.AddonProblem(); observed != "" {
		return journal.Fail, observed + "; " + next, ""
	}
	if why := in.Inspection.Boot.ReadError(); why != "" {
		return journal.Unknown, why, ""
	}
	return journal.Pass, "every requirement for joining the cluster is met, from the launch template to kops-controller", unknownLink
}
