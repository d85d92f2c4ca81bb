package observe

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// The audit and the planner do not import each other. These functions tell each what the other has found, so that both give
// one answer for a cluster.

// Expect says which plan the cluster is inspected and audited for. A cluster that has left gossip gets the checks of a run only if
// that plan is an upgrade.
func (c *Cluster) Expect(opts plan.Options) {
	release, _ := c.release(c.Audit())
	c.upgrading = c.Cloud != nil && problem.IsUpgrade(c.Spec, release, c.stored(), c.Cloud, opts)
}

// release returns the release of kOps that a plan starts from, and whether anything shows that.
func (c *Cluster) release(in audit.Input) (_ kops.Release, isKnown bool) {
	release, from := in.AppliedRelease()
	if last, err := kops.ParseAnyRelease(c.Version); err == nil && !last.Has(kops.Gossip) {
		release = last // that release refuses gossip clusters, whichever release launched their nodes
	}
	return release, from != ""
}

// stored returns what the planner needs of the state store.
func (c *Cluster) stored() plan.Stored {
	stored := plan.Stored{Rendered: map[string]bool{}, Served: c.configServedByController(), Controller: c.HasDNSController(), CiliumEtcd: c.Features.CiliumEtcd}
	for group, config := range c.Configs {
		stored.Rendered[group] = !config.Gossip
	}
	return stored
}

// CheckUpgrade runs the audit's checks of the upgrade, and adds their blockers and the spec's lifecycle overrides to the problem. A
// blocker that can be accepted does not keep a plan from being made, only its run from starting.
func CheckUpgrade(in audit.Input, p *plan.Problem) audit.Upgrade {
	p.LifecycleOverrides = p.Via.LifecycleOverrides(in.Manifest.Spec, "")
	if !p.Migrates() {
		return audit.Upgrade{}
	}
	in.Now, in.ToKops, in.Upgrading = time.Now(), p.ToKops, p.Upgrade
	u := audit.CheckUpgrade(in, p.To)
	u.Blockers = slices.DeleteFunc(u.Blockers, audit.Finding.CanBeAccepted)
	for _, f := range u.Blockers {
		p.Blocked = append(p.Blocked, f.Summary(in.Spec.Name))
	}
	return u
}

// CheckVersions adds a blocker to p if the cluster is too old for any plan. A rehearsal runs no other upgrade check.
func CheckVersions(in audit.Input, p *plan.Problem) {
	if !p.Migrates() {
		return
	}
	for _, f := range audit.CheckUpgrade(in, p.To).Blockers {
		if f.ID == audit.TooOld {
			p.Blocked = append(p.Blocked, f.Summary(in.Spec.Name))
		}
	}
}

// Outline summarizes a migration to None for the audit: its blockers, nodes to replace and unavoidable API downtime.
func Outline(p plan.Problem) (o audit.PlanOutline) {
	if !p.Migrates() {
		return o
	}
	o.Refusals, o.Replaced, o.WhyManual = p.Blocked, p.NodesToReplace(), p.WhyManual()
	o.AddsEndpoints = p.CreateBalancer || p.Endpoints == plan.Addresses
	if err := p.CheckSize(); err != nil {
		o.Refusals = append([]string{err.Error()}, o.Refusals...)
	}
	for _, d := range p.UnavoidableDowntime() {
		o.Downtime = append(o.Downtime, d.Description)
	}
	return o
}

// ProblemOfSpec returns the problem of a cluster that is assumed to be as its spec says.
func ProblemOfSpec(in audit.Input, opts plan.Options) plan.Problem {
	release, _ := in.AppliedRelease()
	opts.PreviousKops = in.Version
	return problem.FromSpec(in.Spec, release, opts)
}
