package verdict

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/imagepin"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/specchange"
)

// A review is the previews of one plan.
type review struct {
	Preview
	seen     *observe.Cluster
	in       audit.Input
	plan     plan.Plan
	accepted []audit.Acceptance
	// api is the context that leads to the cluster; nil if none does.
	api    *kube.Config
	addons []addondiff.Addon
	// credentials are those that the operator has asked to replace.
	credentials []kops.CredentialChange
	// mayLackDigest is nil until the first preview.
	mayLackDigest func(image string) bool

	found    audit.Previews
	summary  *preview.Summary
	shown    *shown.Record
	blockers []*remedy.Blocker
	editor   *kopsbin.Kops
	drafts   map[string]store.Store // see [review.edited]
}

func (v *Verdict) newReview(seen *observe.Cluster, p Preview, accepted []audit.Acceptance) *review {
	r := &review{Preview: p, seen: seen, in: v.Input, plan: v.Plan, accepted: accepted}
	r.in.Now, r.in.Inspection.Previews = time.Now(), audit.Previews{}
	if v.API.Verified && v.API.Err == nil {
		r.api = &v.API.Config
	}
	return r
}

// previews are those from which a review takes the changes and their causes. Either may be zero.
type previews struct {
	// migration is that of the spec as the plan will leave it, by the kOps that migrates.
	migration preview.Result
	// baseline is that of today's spec, by the kOps that last updated the cluster.
	baseline    preview.Result
	hasBaseline bool
}

func (r *review) run(ctx context.Context) (err error) {
	var p previews
	if p.migration, err = r.previewMigration(ctx); err == nil && r.plan.Problem.Via == plan.Kops {
		r.found.Objection, err = r.checkLimitedUpdates(ctx, p.migration)
	}
	if err != nil {
		return fmt.Errorf("whether kOps %s accepts the spec: %w", r.Kops.Version, err)
	}
	if err := r.readAddons(ctx); err != nil {
		return err
	}
	if err := r.readCredentials(ctx); err != nil {
		return err
	}
	c := r.cluster()
	r.addUnknownEtcdControl(p.migration)
	r.found.LostActions, r.found.FullRoles = c.LostActions(p.migration), r.fullRoles(p.migration)
	if r.plan.Problem.Via == plan.Terraform {
		return r.addDrift(ctx, p)
	}
	if err := r.addRefusal(r.previewBaseline(ctx, &p)); err != nil {
		return err
	}
	r.shown = &shown.Record{Kops: []string{r.Kops.Version, r.seen.Version}, Needed: r.needed(p)}
	r.shown.Add(c.Changes(p.migration), p.migration.Undigested)
	baseline := c.Changes(p.baseline)
	r.shown.Add(baseline, p.baseline.Undigested)
	r.shown.Pending = lists.Map(baseline, drift.Change.Checksum)
	if objection := r.objectToOverrides(p); objection != "" {
		r.found.Objection = objection
		return nil
	}
	if err := r.previewNewBalancer(ctx); err != nil {
		return err
	}
	edits, _ := r.in.UnappliedChanges() // the audit reports an incomplete list
	baseline = slices.DeleteFunc(baseline, func(change drift.Change) bool { return change.Effect == drift.Neutral || change.AddonEdit != nil })
	causes := preview.Causes{Kops: r.Kops.Version, LastKops: r.in.Version, Migrates: true, Edits: edits, Baseline: drift.Resources(baseline)}
	r.summary = new(preview.Sort(c.Effective(p.migration.Resources), causes))
	return r.addDrift(ctx, p)
}

func (r *review) readCredentials(ctx context.Context) (err error) {
	if r.NewCredentials == nil {
		return nil
	}
	if r.credentials, err = r.seen.ChangedCredentials(ctx, r.NewCredentials); err != nil {
		return fmt.Errorf("which credentials kOps would replace: %w", err)
	}
	return nil
}

func (r *review) cluster() drift.Cluster {
	edits, _ := r.in.UnappliedChanges() // the audit reports an incomplete list
	return drift.Cluster{Name: r.seen.Spec.Name, Spec: r.in.Manifest.Spec, Cloud: r.seen.Cloud, Edited: len(edits) > 0, Addons: r.addons, Credentials: r.credentials}
}

// changes returns those that the operator has to know of, each with its cause.
func (r *review) changes(p previews) []drift.Change {
	return append(r.changesOfUpdates(p), drift.OfNodeSettings(r.in.LostNodeSettings())...)
}

func (r *review) changesOfUpdates(p previews) []drift.Change {
	c := r.cluster()
	unexpected := c.Unexpected(p.migration)
	switch {
	case r.plan.Problem.Via == plan.Terraform: // kOps lists what it would change itself, which is more than Terraform will
		return slices.DeleteFunc(unexpected, func(change drift.Change) bool { return !change.IsAlsoMadeByTerraform() })
	case !p.hasBaseline:
		return unexpected
	}
	// The migration's manifests have all that the baseline's have, and are the ones that stay.
	baseline := slices.DeleteFunc(c.Changes(p.baseline), func(change drift.Change) bool { return change.AddonEdit != nil && r.Kops != nil })
	for i, change := range baseline {
		if change.ResetsClassicHealthCheck() && r.plan.Problem.ReplacesClassic() {
			baseline[i].Effect, baseline[i].Text = drift.Harmless, change.Text+". No update of the migration or of its rollback does that"
		}
	}
	return append(baseline, drift.Beside(baseline, unexpected)...)
}

// needed returns the types of resources that no lifecycle override may leave alone. Outside AWS, only a baseline tells which changes are
// the migration's.
func (r *review) needed(p previews) []string {
	if !p.hasBaseline && r.seen.Spec.Cloud != cluster.AWS {
		return nil
	}
	return r.cluster().Needed(p.migration, p.baseline, r.createsBalancer(), r.leftAlone())
}

func (r *review) createsBalancer() bool {
	return slices.ContainsFunc(plan.IDs(r.plan.Steps), plan.StepID.CreatesLoadBalancer)
}

// leftAlone returns the types of resources that the operator's overrides leave alone, beyond those that the spec needs.
func (r *review) leftAlone() []string {
	ofSpec := kops.LeftAlone(r.in.Manifest.Spec.LifecycleOverrides())
	return slices.DeleteFunc(kops.LeftAlone(r.Overrides), func(task string) bool { return slices.Contains(ofSpec, task) })
}

// objectToOverrides says which of the operator's overrides would leave out a part of the migration, and after a semicolon what to do; empty
// if none would.
func (r *review) objectToOverrides(p previews) string {
	for _, task := range r.leftAlone() {
		if slices.Contains(r.needed(p), task) {
			return "the migration has to change resources of the type " + task + ", which a lifecycle override leaves alone; " +
				"take that override back with --lifecycle-overrides " + kops.MergeOverrides(r.Overrides, task+"=Sync")
		}
	}
	return ""
}

// preview runs a preview after some edits, with what all previews have in common with the updates of a run.
func (r *review) preview(ctx context.Context, k *kopsbin.Kops, edits []specchange.Object) (preview.Result, error) {
	request, err := r.newRequest(ctx, edits)
	if err != nil {
		return preview.Result{}, err
	}
	return r.runPreview(ctx, k, request)
}

func (r *review) runPreview(ctx context.Context, k *kopsbin.Kops, request preview.Request) (preview.Result, error) {
	result, err := preview.Run(ctx, k, request)
	r.mayLackDigest = func(image string) bool {
		return request.MayLackDigest(image) || slices.Contains(result.Undigested, image)
	}
	return result, err
}

func (r *review) newRequest(ctx context.Context, edits []specchange.Object) (request preview.Request, err error) {
	overrides := r.plan.Problem.Via.LifecycleOverrides(r.in.Manifest.Spec, r.Overrides)
	if r.createsBalancer() || r.seen.Spec.Cloud != cluster.AWS { // it changes the same, and makes kOps print what it leaves out
		overrides = kops.MergeOverrides(overrides, kops.LeaveAlone(r.leftAlone()...))
	}
	request = preview.Request{
		Store: r.Store, Cluster: r.seen.Spec.Name, Edits: preview.Edits{Objects: edits, Images: imagepin.Images(r.in.Spec, r.seen.Cloud)},
		Update: plan.Update{Overrides: overrides}, MayLackDigest: r.mayLackDigest,
	}
	if request.MayLackDigest == nil {
		request.MayLackDigest, err = preview.MayLackDigest(ctx, r.Store, request.Cluster)
	}
	return request, err
}

// newMigrationRequest asks for a preview of the spec as the plan will leave it. A migration to None also removes the pin of etcd that an
// earlier run has left.
func (r *review) newMigrationRequest(ctx context.Context) (preview.Request, error) {
	request, err := r.newRequest(ctx, preview.EditsOf(r.plan, r.in.Spec))
	request.Edits.UnpinEtcd = r.plan.Problem.To == cluster.None && etcdpin.IsPinned(r.seen.Manifest)
	return request, err
}

func (r *review) previewMigration(ctx context.Context) (preview.Result, error) {
	request, err := r.newMigrationRequest(ctx)
	if err != nil {
		return preview.Result{}, err
	}
	return r.runPreview(ctx, r.Kops, request)
}

func (r *review) checkLimitedUpdates(ctx context.Context, migration preview.Result) (objection string, _ error) {
	request, err := r.newMigrationRequest(ctx)
	if err != nil {
		return "", err
	}
	return preview.CheckLimitedUpdates(ctx, r.Kops, request, r.plan, migration.Resources)
}

// previewNewBalancer adds the update in which the previous kOps creates an NLB beside the Classic Load Balancer to what was shown.
func (r *review) previewNewBalancer(ctx context.Context) error {
	step, creates := lists.Find(plan.IDs(r.plan.Steps), plan.StepID.CreatesLoadBalancer)
	if !creates || !r.plan.Problem.ReplacesClassic() {
		return nil
	}
	last := r.findLastKops(ctx)
	if last == nil { // the step asks for it
		return nil
	}
	changes, err := specchange.OfStep(r.plan.Problem, step, specchange.Current{Spec: r.seen.Spec})
	if err != nil {
		return err
	}
	creation, err := r.preview(ctx, last, changes.Objects)
	if err != nil {
		return fmt.Errorf("whether kOps %s can create the NLB: %w", last.Version, err)
	}
	r.shown.Add(r.cluster().Changes(creation), creation.Undigested)
	return nil
}

// addUnknownEtcdControl blocks an update that would write the spec of an etcd cluster anew, into a backup store in which Muster cannot
// look for etcd-manager's marker. Whatever has removed that spec has probably removed the marker, too.
func (r *review) addUnknownEtcdControl(migration preview.Result) {
	for _, resource := range migration.Resources {
		etcd, isSpec := strings.CutPrefix(resource.Name, "etcd-cluster-spec-")
		if isSpec && resource.Action == preview.Create && slices.Contains(r.in.Inspection.Run.EtcdElsewhere, etcd) {
			r.found.Drift = append(r.found.Drift, audit.Drift{
				Resource: resource.Address(), Text: "an update would create it, and etcd-manager could then replace etcd cluster " + etcd + " with an empty one",
				Fix: "accept this finding only after you have seen control/etcd-cluster-created in the backup store; see: muster explain MU716",
			})
		}
	}
}
