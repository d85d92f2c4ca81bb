package change

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// Options are the binaries and the settings with which the operator would migrate.
type Options struct {
	Store store.Store
	// Kops is the binary that would migrate. If it is nil, NoKops says why.
	Kops   *kopsbin.Kops
	NoKops string
	// OldKops is the binary that a rollback would use; nil if there is none.
	OldKops *kopsbin.Kops
	// Overrides are the operator's lifecycle overrides.
	Overrides string
	// NewCredentials is as in [Reviewer].
	NewCredentials func(variable string) string
	// Progress is told what the review is waiting for, such as a preview. It may be nil, and is called by one goroutine at a time.
	Progress func(doing string)
}

// A Migration is a plan, with what is known of its cluster.
type Migration struct {
	Options
	Plan     plan.Plan
	Seen     *observe.Cluster
	Input    audit.Input
	Accepted []audit.Acceptance
	// API is the cluster's API; nil if no context leads to it.
	API liveaddons.API
	// FindKops returns this machine's binary of a version; nil if it has none. It is called if neither binary of Options has the very
	// version that last updated the cluster.
	FindKops func(ctx context.Context, version string) *kopsbin.Kops
}

// A Forecast is what the updates of a plan would change.
type Forecast struct {
	// Found is what the audit reports of it.
	Found audit.Previews
	// Summary and Shown are nil unless kOps applies the plan itself. A run holds its updates to Shown.
	Summary *preview.Summary
	Shown   *shown.Record

	// blockers are the changes that block, with their fixes, and editor is the kOps that has tried the edits.
	blockers []*remedy.Blocker
	editor   *kopsbin.Kops
	// addons have the objects as the review has read them.
	addons []addondiff.Addon
}

// A planReview makes the forecast of one plan.
type planReview struct {
	Migration
	Forecast
	reviewer *Reviewer
	drafts   map[string]store.Store // see [planReview.edited]
}

// answers are those from which a review takes the changes and their causes. Either may be zero.
type answers struct {
	// migration is that for the spec as the plan will leave it, by the kOps that migrates.
	migration Answer
	// baseline is that for today's spec, by the kOps that last updated the cluster.
	baseline    Answer
	hasBaseline bool
}

// ReviewPlan has kOps preview a plan, as a run needs before its first step. It fails if kOps could not make a preview, unless Terraform
// applies the plan: generating its files reads less of the cloud. That kOps refuses the spec is a part of the forecast.
func ReviewPlan(ctx context.Context, m Migration) (Forecast, error) {
	r := newPlanReview(m)
	r.Found.KopsBinary, r.Found.KopsVersion = m.Kops.Path, m.Kops.Version

	err := r.run(ctx)
	refused, isRefused := errors.AsType[*preview.RefusedError](err)
	switch {
	case ctx.Err() != nil:
		return Forecast{}, ctx.Err()
	case isRefused:
		if err := r.explainRefusal(ctx, refused); err != nil {
			return Forecast{}, err
		}
	case err != nil && m.Plan.Problem.Via == plan.Terraform:
		r.Found.NotChecked = append(r.Found.NotChecked, err.Error())
	case err != nil:
		return Forecast{}, err
	}
	return r.Forecast, nil
}

func newPlanReview(m Migration) *planReview {
	r := &planReview{Migration: m}
	if r.Progress == nil {
		r.Progress = func(string) {}
	}
	r.Input.Now, r.Input.Inspection.Previews = time.Now(), audit.Previews{}

	r.reviewer = &Reviewer{Seen: m.Seen, API: m.API, NewCredentials: m.NewCredentials}
	r.reviewer.SkipAddons = r.skipUnreadAddons
	r.configureReviewer()
	return r
}

// configureReviewer gives the reviewer the review's spec and overrides.
func (r *planReview) configureReviewer() {
	spec := r.Input.Manifest.Spec
	r.reviewer.Store, r.reviewer.Spec, r.reviewer.Features = r.Store, r.Input.Spec, spec
	r.reviewer.Unapplied, _ = r.Input.UnappliedChanges() // the audit reports an incomplete list

	overrides := r.Plan.Problem.Via.LifecycleOverrides(spec, r.Overrides)
	if r.createsBalancer() || r.Seen.Spec.Cloud != cluster.AWS { // it changes the same, and makes kOps print what it leaves out
		printed := slices.DeleteFunc(leftAlone(spec, r.Overrides), drift.NeedsIgnore)
		overrides = kops.MergeOverrides(overrides, kops.LeaveAlone(printed...))
	}
	r.reviewer.Overrides = overrides
}

// readCluster reads what every answer of the review is based on, apart from its preview.
func (r *planReview) readCluster(ctx context.Context) error {
	if err := r.reviewer.readAddons(ctx); err != nil {
		return err
	}
	return r.reviewer.readCredentials(ctx)
}

// pendingReviews are all that a plan needs. None depends on another.
type pendingReviews struct {
	migration *pendingReview
	limited   []preview.LimitedUpdate
	baseline  pendingBaseline
	// newBalancer is nil unless the previous kOps is there to create an NLB.
	newBalancer *pendingReview
}

func (r *planReview) startReviews(ctx context.Context, batch *preview.Batch) (p pendingReviews, err error) {
	update := r.migrationUpdate()
	p.migration = r.reviewer.start(batch, "the migration", update)
	if r.Plan.Problem.Via == plan.Terraform {
		return p, nil
	}

	if r.Plan.Problem.Via == plan.Kops {
		p.limited = batch.StartLimitedUpdates(r.Kops, r.reviewer.newRequest(update), r.Plan)
	}
	p.baseline = r.startBaseline(ctx, batch, todaysSpec)
	p.newBalancer, err = r.startNewBalancer(ctx, batch)
	return p, err
}

func (r *planReview) run(ctx context.Context) error {
	batch := preview.NewBatch(ctx, r.Progress)
	defer batch.Close()

	pending, err := r.startReviews(ctx, batch)
	if err != nil {
		return err
	}
	if err := r.readCluster(ctx); err != nil {
		return err
	}

	migration, err := r.reviewer.finish(ctx, pending.migration)
	if err == nil {
		r.Found.Objection, err = r.checkLimitedUpdates(pending.limited, migration)
	}
	if err != nil {
		return fmt.Errorf("whether kOps %s accepts the spec: %w", r.Kops.Version, err)
	}

	a := answers{migration: migration}
	r.addUnknownEtcdControl(migration.Result)
	r.addStuckAddons(migration)
	r.Found.LostActions = r.reviewer.cluster().LostActions(migration.Result)
	r.Found.FullRoles = r.fullRoles(migration.Result)
	if r.Plan.Problem.Via == plan.Terraform {
		return r.addDrift(ctx, a)
	}

	if err := r.addRefusal(r.finishBaseline(ctx, pending.baseline, &a)); err != nil {
		return err
	}
	r.Shown = r.recordOf(a)
	if objection := r.objectToOverrides(a); objection != "" {
		r.Found.Objection = objection
		return nil
	}

	if err := r.finishNewBalancer(ctx, pending.newBalancer); err != nil {
		return err
	}
	r.Summary = r.summarize(a)
	return r.addDrift(ctx, a)
}

// migrationUpdate returns the update of the spec as the plan will leave it. A migration to None also removes the pin of etcd that an
// earlier run has left.
func (r *planReview) migrationUpdate() Update {
	return Update{Kops: r.Kops, Edits: preview.Edits{
		Objects:   preview.EditsOf(r.Plan, r.Input.Spec),
		UnpinEtcd: r.Plan.Problem.To == cluster.None && etcdpin.IsPinned(r.Seen.Manifest),
	}}
}

// checkLimitedUpdates returns the objection to the first of some updates that would do more than the migration's.
func (r *planReview) checkLimitedUpdates(limited []preview.LimitedUpdate, migration Answer) (objection string, err error) {
	for _, u := range limited {
		objection, err = u.Check(migration.Resources, r.reviewer.MayLackDigest)
		if objection != "" || err != nil {
			break
		}
	}
	return objection, err
}

// recordOf returns what the operator is shown of some answers.
func (r *planReview) recordOf(a answers) *shown.Record {
	record := &shown.Record{
		Kops:    []string{r.Kops.Version, r.Seen.Version},
		Needed:  r.needed(a),
		Pending: lists.Map(a.baseline.Changes, drift.Change.Checksum),
	}
	record.Addons = r.API != nil && r.reviewer.HasReadAllAddons()
	record.SomeAddons = !r.reviewer.HasReadAllAddons()
	record.Add(a.migration.Changes, a.migration.Undigested)
	record.Add(a.baseline.Changes, a.baseline.Undigested)
	return record
}

// summarize sorts the resources that the migration changes by their cause.
func (r *planReview) summarize(a answers) *preview.Summary {
	var pending []drift.Change
	for _, c := range a.baseline.Changes {
		if c.Effect != drift.Neutral && c.AddonEdit == nil {
			pending = append(pending, c)
		}
	}

	causes := preview.Causes{
		Kops: r.Kops.Version, LastKops: r.Input.Version, Migrates: true,
		Edits: r.reviewer.Unapplied, Baseline: drift.Resources(pending),
	}
	return new(preview.Sort(r.reviewer.cluster().Effective(a.migration.Resources), causes))
}

// changes returns those that the operator has to know of, each with its cause.
func (r *planReview) changes(a answers) []drift.Change {
	known, kept := r.reviewer.cluster(), r.Input.KeptInstanceSettings()
	all := slices.DeleteFunc(r.changesOfUpdates(a), func(c drift.Change) bool { return known.KeepsInstanceSettings(c, kept) })
	all = append(all, drift.OfNodeSettings(r.Input.LostNodeSettings())...)

	for _, loss := range r.Input.InstanceLosses() {
		isReplaced := loss.Role == cluster.RoleNode || r.Plan.Problem.To == cluster.None
		if loss.Doubt == "" && isReplaced {
			all = append(all, drift.OfInstanceLoss(loss))
		}
	}

	return all
}

func (r *planReview) changesOfUpdates(a answers) []drift.Change {
	unexpected := a.migration.Unexpected()
	if r.Plan.Problem.Via == plan.Terraform { // kOps lists what it would change itself, which is more than Terraform will
		return slices.DeleteFunc(unexpected, func(c drift.Change) bool { return !c.IsAlsoMadeByTerraform() })
	}

	if !a.hasBaseline {
		return unexpected
	}

	var baseline []drift.Change
	for _, c := range a.baseline.Changes {
		// The migration's manifests have all that the baseline's have, and are the ones that stay.
		if c.AddonEdit != nil && r.Kops != nil {
			continue
		}
		if c.ResetsClassicHealthCheck() && r.Plan.Problem.ReplacesClassic() {
			c.Effect, c.Text = drift.Harmless, c.Text+". No update of the migration or of its rollback does that"
		}
		baseline = append(baseline, c)
	}
	return append(baseline, drift.Beside(baseline, unexpected)...)
}

// needed returns the types of resources that no lifecycle override may leave alone. Outside AWS, only a baseline tells which changes are
// the migration's.
func (r *planReview) needed(a answers) []string {
	if !a.hasBaseline && r.Seen.Spec.Cloud != cluster.AWS {
		return nil
	}
	return r.reviewer.cluster().Needed(a.migration.Result, a.baseline.Result, r.createsBalancer(), leftAlone(r.Input.Manifest.Spec, r.Overrides))
}

func (r *planReview) createsBalancer() bool {
	return slices.ContainsFunc(plan.IDs(r.Plan.Steps), plan.StepID.CreatesLoadBalancer)
}

// objectToOverrides says which of the operator's overrides would leave out a part of the migration, and after a semicolon what to do; empty
// if none would.
func (r *planReview) objectToOverrides(a answers) string {
	task, without, found := LeftOut(r.Input.Manifest.Spec, r.Overrides, r.needed(a))
	if !found {
		return ""
	}
	return "the migration has to change resources of the type " + task + ", which a lifecycle override leaves alone; " +
		"take that override back with --lifecycle-overrides " + without
}

// startNewBalancer begins the review of the update in which the previous kOps creates an NLB beside the Classic Load Balancer. It returns
// nil if there is none.
func (r *planReview) startNewBalancer(ctx context.Context, batch *preview.Batch) (*pendingReview, error) {
	step, creates := lists.Find(plan.IDs(r.Plan.Steps), plan.StepID.CreatesLoadBalancer)
	if !creates || !r.Plan.Problem.ReplacesClassic() {
		return nil, nil
	}
	last := r.findLastKops(ctx)
	if last == nil { // the step asks for it
		return nil, nil
	}

	edits, err := specchange.OfStep(r.Plan.Problem, step, specchange.Current{Spec: r.Seen.Spec})
	if err != nil {
		return nil, err
	}
	return r.reviewer.start(batch, "the new load balancer", Update{Kops: last, Edits: preview.Edits{Objects: edits.Objects}}), nil
}

// finishNewBalancer adds the creation of the NLB, if there is one, to what was shown.
func (r *planReview) finishNewBalancer(ctx context.Context, pending *pendingReview) error {
	if pending == nil {
		return nil
	}

	creation, err := r.reviewer.finish(ctx, pending)
	if err != nil {
		return fmt.Errorf("whether kOps %s can create the NLB: %w", pending.update.Kops.Version, err)
	}

	r.Shown.Add(creation.Changes, creation.Undigested)
	return nil
}

// addUnknownEtcdControl blocks an update that would write the spec of an etcd cluster anew, into a backup store in which Muster cannot
// look for etcd-manager's marker. Whatever has removed that spec has probably removed the marker, too.
func (r *planReview) addUnknownEtcdControl(migration preview.Result) {
	for _, resource := range migration.Resources {
		etcd, isSpec := strings.CutPrefix(resource.Name, "etcd-cluster-spec-")
		if !isSpec || resource.Action != preview.Create || !slices.Contains(r.Input.Inspection.Run.EtcdElsewhere, etcd) {
			continue
		}

		r.Found.Drift = append(r.Found.Drift, audit.Drift{
			Resource: resource.Address(),
			Text:     "an update would create it, and etcd-manager could then replace etcd cluster " + etcd + " with an empty one",
			Fix:      "accept this finding only after you have seen control/etcd-cluster-created in the backup store; see: muster explain MU716",
		})
	}
}
