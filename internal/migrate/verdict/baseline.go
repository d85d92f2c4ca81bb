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
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/specchange"
)

// AddDriftOfFixes adds what an update would undo to a verdict with a blocker whose fix runs one, so that the operator sees it before
// that fix. p.Kops is not needed. It adds nothing if kOps cannot tell, and [Verdict.AskKops] then says why once the blockers are gone.
func (v *Verdict) AddDriftOfFixes(ctx context.Context, seen *observe.Cluster, p Preview, accepted []audit.Acceptance) {
	if v.Problem.Via != plan.Kops || seen.Cloud == nil || !slices.ContainsFunc(v.Blockers, audit.Finding.FixRunsAnUpdate) {
		return
	}
	r := v.newReview(seen, p, accepted)
	var found previews
	if r.readAddons(ctx) != nil || r.readCredentials(ctx) != nil {
		return
	}
	if r.previewBaseline(ctx, &found) == nil && r.addDrift(ctx, found) == nil { // a refusal of the spec is likely one of the blockers
		v.Input.Inspection.Previews.Drift = r.found.Drift
		v.audit(seen, accepted)
	}
}

// previewBaseline adds to p what the kOps that last updated the cluster would change without a migration. If that kOps cannot tell, it
// notes why.
func (r *review) previewBaseline(ctx context.Context, p *previews) (err error) {
	notChecked := func(why string) error {
		r.found.NotChecked = append(r.found.NotChecked, "all that was changed by hand, which an update undoes, beyond rules, attached policies and sizes: "+why)
		return nil
	}
	updates := func(s plan.Planned) bool { return r.plan.Problem.Updates(s.ID) != nil }
	switch {
	case r.Kops != nil && (r.plan.Problem.Via == plan.Terraform || !slices.ContainsFunc(r.plan.Steps, updates)):
		return nil
	case r.hasBegunToMigrate():
		return notChecked("the cluster is partly migrated, so no kOps can tell such changes from the rest of the migration")
	}
	last := r.findLastKops(ctx)
	if last == nil {
		return notChecked("pass kOps " + r.seen.Version + " with --kops-before")
	}
	var edits []specchange.Object
	if applied := r.in.Inspection.LastUpdate.Completed; applied != nil && r.seen.Spec.UsesNoneDNS() && applied.DNSType() != cluster.DNSNone {
		dnsType := specchange.Field{Path: "spec.topology.dns.type", Value: string(cmp.Or(applied.DNSType(), cluster.DNSPrivate))}
		edits = []specchange.Object{{Set: []specchange.Field{dnsType}}}
	}
	if p.baseline, err = r.preview(ctx, last, edits); err != nil {
		return fmt.Errorf("what kOps %s would change without the migration: %w", last.Version, err)
	}
	p.hasBaseline = true
	return nil
}

// addRefusal turns the error of [review.previewBaseline] into a blocker if kOps has refused the spec, and returns any other.
func (r *review) addRefusal(err error) error {
	refused, isRefused := errors.AsType[*preview.RefusedError](err)
	if !isRefused {
		return err
	}
	r.found.Drift = append(r.found.Drift, audit.Drift{
		Resource: r.seen.Spec.Name, Fix: "correct what kOps names, since a rollback would fail too",
		Text: fmt.Sprintf("it is unknown what an update would undo, because kOps %s refuses the spec: %s", r.seen.Version, refused.Reason),
	})
	return nil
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
