package verdict

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/specchange"
)

// AddDriftOfFixes adds what an update would undo to a verdict with a blocker whose fix runs one, so that the operator sees it before
// that fix. p.Kops is not needed. It adds nothing if kOps cannot tell, and [Verdict.AskKops] then says why once the blockers are gone.
func (v *Verdict) AddDriftOfFixes(ctx context.Context, seen *observe.Cluster, p Preview, accepted []audit.Acceptance) {
	if v.Problem.Via != plan.Kops || seen.Cloud == nil || !slices.ContainsFunc(v.Blockers, audit.Finding.FixRunsAnUpdate) {
		return
	}
	r := &review{Preview: p, seen: seen, in: v.Input, plan: v.Plan}
	request, err := r.newRequest(ctx)
	if err != nil {
		return
	}
	if baseline, err := r.previewBaseline(ctx, request); err == nil {
		c := r.cluster()
		r.found.Drift = nil // a refusal of the spec is likely one of the blockers
		r.addDrift(c, c.Changes(baseline), baseline)
		v.Input.Inspection.Previews.Drift = r.found.Drift
		v.audit(seen, accepted)
	}
}

// previewBaseline returns what the kOps that last updated the cluster would change without a migration. If that kOps cannot tell, it
// notes why, and returns no changes.
func (r *review) previewBaseline(ctx context.Context, request preview.Request) (none preview.Result, _ error) {
	notChecked := func(why string) (preview.Result, error) {
		r.found.NotChecked = append(r.found.NotChecked, "all that was changed by hand, which an update undoes, beyond rules, attached policies and sizes: "+why)
		return none, nil
	}
	if r.hasBegunToMigrate() {
		return notChecked("the cluster is partly migrated, so no kOps can tell such changes from the rest of the migration")
	}
	last := r.findLastKops(ctx)
	if last == nil {
		return notChecked("pass kOps " + r.seen.Version + " with --kops-before")
	}
	if applied := r.in.Inspection.LastUpdate.Completed; applied != nil && r.seen.Spec.UsesNoneDNS() && applied.DNSType() != cluster.DNSNone {
		dnsType := specchange.Field{Path: "spec.topology.dns.type", Value: string(cmp.Or(applied.DNSType(), cluster.DNSPrivate))}
		request.Edits.Objects = []specchange.Object{{Set: []specchange.Field{dnsType}}}
	}
	baseline, err := preview.Run(ctx, last, request)
	if refused, isRefused := errors.AsType[*preview.RefusedError](err); isRefused {
		r.found.Drift = append(r.found.Drift, audit.Drift{
			Resource: r.seen.Spec.Name, Fix: "correct what kOps names, since a rollback would fail too",
			Text: fmt.Sprintf("it is unknown what an update would undo, because kOps %s refuses the spec: %s", last.Version, refused.Reason),
		})
		return none, nil
	}
	if err != nil {
		return none, fmt.Errorf("what kOps %s would change without the migration: %w", last.Version, err)
	}
	return baseline, nil
}

// findLastKops returns the kOps that last updated the cluster; nil if this machine lacks it. Another patch has other add-ons.
func (r *review) findLastKops(ctx context.Context) *kopsbin.Kops {
	isLast := func(version string) bool { return version == r.seen.Version }
	for _, k := range []*kopsbin.Kops{r.OldKops, r.Kops} {
		if k != nil && isLast(k.Version) {
			return k
		}
	}
	return FindKops(ctx, kopsbin.Open, r.Store.URL(), r.seen.Version, isLast)
}

// hasBegunToMigrate reports whether an update has applied a part of the migration to some instance groups only, or the spec asks for a
// load balancer that no update has created.
func (r *review) hasBegunToMigrate() bool {
	if slices.ContainsFunc(r.seen.Cloud.Groups, func(g cloud.Group) bool {
		return g.Template.Boot != nil && g.Template.Boot.KopsVersion != "" && g.Template.Boot.KopsVersion != r.seen.Version
	}) {
		return true
	}
	applied := r.in.Inspection.LastUpdate.Completed
	if applied == nil {
		return false
	}
	for _, config := range r.seen.Configs {
		if config.Gossip && applied.DNSType() == cluster.DNSNone {
			return true
		}
	}
	kind, class := applied.LoadBalancer()
	lb := r.seen.Spec.API.LoadBalancer
	return lb != nil && (kind == "" || class == cluster.LoadBalancerClassic && lb.Class == cluster.LoadBalancerNetwork)
}
