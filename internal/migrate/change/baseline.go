package change

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// ReviewToday returns what an update of today's spec would undo. It needs no kOps that migrates. It returns false if kOps cannot tell.
func ReviewToday(ctx context.Context, m Migration) (_ audit.Previews, ok bool) {
	r := newPlanReview(m)
	var a answers
	if r.readCluster(ctx) != nil || r.reviewBaseline(ctx, &a) != nil || r.addDrift(ctx, a) != nil {
		return audit.Previews{}, false
	}
	return r.Found, true
}

// todaysSpec is the subject of a baseline's preview.
const todaysSpec = "today's spec"

// A pendingBaseline is the review of what the kOps that last updated the cluster would change without a migration. It is zero if the plan
// needs none.
type pendingBaseline struct {
	review *pendingReview
	// whyNone says why no kOps can tell.
	whyNone string
}

// reviewBaseline is [planReview.finishBaseline] for a baseline that runs alone.
func (r *planReview) reviewBaseline(ctx context.Context, a *answers) error {
	batch := preview.NewBatch(ctx, r.Progress)
	defer batch.Close()
	return r.finishBaseline(ctx, r.startBaseline(ctx, batch, todaysSpec), a)
}

func (r *planReview) startBaseline(ctx context.Context, batch *preview.Batch, subject string) pendingBaseline {
	updates := func(s plan.Planned) bool { return r.Plan.Problem.Updates(s.ID) != nil }
	kopsUpdates := r.Plan.Problem.Via != plan.Terraform && slices.ContainsFunc(r.Plan.Steps, updates)
	if r.Kops != nil && !kopsUpdates {
		return pendingBaseline{}
	}

	if r.hasBegunToMigrate() {
		return pendingBaseline{whyNone: "the cluster is partly migrated, so no kOps can tell such changes from the rest of the migration"}
	}
	last := r.findLastKops(ctx)
	if last == nil {
		return pendingBaseline{whyNone: "pass kOps " + r.Seen.Version + " with --kops-before"}
	}

	update := Update{Kops: last, Edits: preview.Edits{Objects: r.revertUnappliedNone()}}
	return pendingBaseline{review: r.reviewer.start(batch, subject, update)}
}

// finishBaseline adds a baseline to a, or notes why there is none.
func (r *planReview) finishBaseline(ctx context.Context, pending pendingBaseline, a *answers) error {
	if pending.whyNone != "" {
		const what = "all that was changed by hand, which an update undoes, beyond rules, attached policies and sizes: "
		r.Found.NotChecked = append(r.Found.NotChecked, what+pending.whyNone)
	}
	if pending.review == nil {
		return nil
	}

	baseline, err := r.reviewer.finish(ctx, pending.review)
	if err != nil {
		return fmt.Errorf("what kOps %s would change without the migration: %w", pending.review.update.Kops.Version, err)
	}
	a.baseline, a.hasBaseline = baseline, true
	return nil
}

// revertUnappliedNone returns the edit that gives a spec its DNS type back, if somebody has set None and has not applied that.
func (r *planReview) revertUnappliedNone() []specchange.Object {
	applied := r.Input.Inspection.LastUpdate.Completed
	if applied == nil || !r.Seen.Spec.UsesNoneDNS() || applied.DNSType() == cluster.DNSNone {
		return nil
	}

	dnsType := specchange.Field{Path: "spec.topology.dns.type", Value: string(cmp.Or(applied.DNSType(), cluster.DNSPrivate))}
	return []specchange.Object{{Set: []specchange.Field{dnsType}}}
}

// addRefusal turns the error of [planReview.reviewBaseline] into a blocker if kOps has refused the spec, and returns any other.
func (r *planReview) addRefusal(err error) error {
	refused, isRefused := errors.AsType[*preview.RefusedError](err)
	if !isRefused {
		return err
	}

	r.Found.Drift = append(r.Found.Drift, audit.Drift{
		Resource: r.Seen.Spec.Name,
		Text:     fmt.Sprintf("it is unknown what an update would undo, because kOps %s refuses the spec: %s", r.Seen.Version, refused.Reason),
		Fix:      "correct what kOps names, since a rollback would fail too",
	})
	return nil
}

// findLastKops returns the kOps that last updated the cluster; nil if this machine lacks it. Another patch has other add-ons.
func (r *planReview) findLastKops(ctx context.Context) *kopsbin.Kops {
	for _, k := range []*kopsbin.Kops{r.OldKops, r.Kops} {
		if k != nil && k.Version == r.Seen.Version {
			return k
		}
	}
	return r.FindKops(ctx, r.Seen.Version)
}

// hasBegunToMigrate reports whether an update has applied a part of the migration to some instance groups only, or the spec asks for a
// load balancer that no update has created.
func (r *planReview) hasBegunToMigrate() bool {
	for _, g := range r.Seen.Cloud.Groups {
		boot := g.Template.Boot
		if boot != nil && boot.KopsVersion != "" && boot.KopsVersion != r.Seen.Version {
			return true
		}
	}

	applied := r.Input.Inspection.LastUpdate.Completed
	if applied == nil {
		return false
	}
	for _, config := range r.Seen.Configs {
		if config.Gossip && applied.DNSType() == cluster.DNSNone {
			return true
		}
	}

	wanted := r.Seen.Spec.API.LoadBalancer
	if wanted == nil {
		return false
	}
	kind, class := applied.LoadBalancer()
	replacesClassic := class == cluster.LoadBalancerClassic && wanted.Class == cluster.LoadBalancerNetwork
	return kind == "" || replacesClassic
}
