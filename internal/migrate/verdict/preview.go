package verdict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/drift"
	"github.com/muster-dev/muster/internal/migrate/imagepin"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/shown"
	"github.com/muster-dev/muster/internal/migrate/specchange"
)

// Preview is what kOps's previews of a plan need.
type Preview struct {
	Store store.Store
	// Kops is the binary that would migrate. If it is nil, NoKops says why, and the verdict is unknown.
	Kops   *kopsbin.Kops
	NoKops string
	// OldKops is the binary that a rollback would use; nil if there is none. Unless it has the very version that last updated the
	// cluster, that one is looked for on this machine.
	OldKops *kopsbin.Kops
	// Overrides are the operator's lifecycle overrides.
	Overrides string
}

// AskKops has kOps preview the plan, as a run needs before its first step, and adds what that shows to the verdict. It fails if kOps
// could not make a preview, unless Terraform applies the plan: generating its files reads less of the cloud.
func (v *Verdict) AskKops(ctx context.Context, seen *observe.Cluster, p Preview, accepted []audit.Acceptance) error {
	r := &review{Preview: p, seen: seen, in: v.Input, plan: v.Plan, found: audit.Previews{KopsBinary: p.Kops.Path, KopsVersion: p.Kops.Version}}
	err := r.run(ctx)
	switch refused, isRefused := errors.AsType[*preview.RefusedError](err); {
	case ctx.Err() != nil:
		return ctx.Err()
	case isRefused:
		r.found.Refusal = refused.Reason
	case err != nil && v.Plan.Problem.Via == plan.Terraform:
		r.found.NotChecked = append(r.found.NotChecked, err.Error())
	case err != nil:
		return err
	}
	v.Input.Inspection.Previews, v.KopsPreview, v.Shown = r.found, r.summary, r.shown
	v.audit(seen, accepted)
	return nil
}

// askKopsIfPossible is [Verdict.AskKops] for an audit, in which a preview that cannot be made leaves the verdict unknown.
func (v *Verdict) askKopsIfPossible(ctx context.Context, seen *observe.Cluster, p Preview, accepted []audit.Acceptance) {
	if p.Kops == nil {
		v.Input.Plan.Undecided = "whether kOps accepts the plan: " + p.NoKops
	} else if err := v.AskKops(ctx, seen, p, accepted); err != nil {
		v.Input.Plan.Undecided = humanize.FirstLine(err)
	}
	v.audit(seen, accepted)
}

// A review is the previews of one plan.
type review struct {
	Preview
	seen *observe.Cluster
	in   audit.Input
	plan plan.Plan

	found   audit.Previews
	summary *preview.Summary
	shown   *shown.Record
}

func (r *review) run(ctx context.Context) error {
	request, err := r.newRequest(ctx)
	if err != nil {
		return err
	}
	migration, err := r.previewMigration(ctx, request)
	if err != nil {
		return fmt.Errorf("whether kOps %s accepts the spec: %w", r.Kops.Version, err)
	}
	c := r.cluster()
	r.addUnknownEtcdControl(migration)
	r.found.LostActions = c.LostActions(migration)
	if r.plan.Problem.Via == plan.Terraform { // kOps lists what it would change itself, which is more than Terraform will
		r.addDrift(c, slices.DeleteFunc(c.Foreign(migration), func(change drift.Change) bool { return !change.IsAlsoMadeByTerraform() }), migration)
		return nil
	}
	r.shown = &shown.Record{Kops: []string{r.Kops.Version, r.seen.Version}}
	r.shown.Add(migration)
	request.MayLackDigest = either(request.MayLackDigest, r.shown.LacksDigest)
	var baseline preview.Result
	if slices.ContainsFunc(r.plan.Steps, func(s plan.Planned) bool { return r.plan.Problem.Updates(s.ID) != nil }) {
		if baseline, err = r.previewBaseline(ctx, request); err != nil {
			return err
		}
	}
	r.shown.Add(baseline)
	if err := r.previewNewBalancer(ctx, request); err != nil {
		return err
	}
	changes := c.Changes(baseline)
	r.addDrift(c, changes, baseline)
	r.addDrift(c, slices.DeleteFunc(c.Foreign(migration), func(change drift.Change) bool { return slices.ContainsFunc(changes, change.HasSameSubject) }), migration)
	edits, _ := r.in.UnappliedChanges() // the audit reports an incomplete list
	causes := preview.Causes{Kops: r.Kops.Version, LastKops: r.in.Version, Migrates: true, Edits: edits, Baseline: baseline.Resources}
	r.summary = new(preview.Sort(migration.Resources, causes))
	return nil
}

func (r *review) cluster() drift.Cluster {
	edits, _ := r.in.UnappliedChanges() // the audit reports an incomplete list
	return drift.Cluster{Name: r.seen.Spec.Name, Spec: r.in.Manifest.Spec, Cloud: r.seen.Cloud, Edited: len(edits) > 0}
}

// newRequest returns what all previews have in common with the updates of a run.
func (r *review) newRequest(ctx context.Context) (request preview.Request, err error) {
	request = preview.Request{
		Store: r.Store, Cluster: r.seen.Spec.Name, Edits: preview.Edits{Images: imagepin.Images(r.seen.Spec, r.seen.Cloud)},
		Update: plan.Update{Overrides: r.plan.Problem.Via.LifecycleOverrides(r.in.Manifest.Spec, r.Overrides)},
	}
	request.MayLackDigest, err = preview.MayLackDigest(ctx, r.Store, request.Cluster)
	return request, err
}

// previewMigration previews the spec as the plan will leave it, and the plan's limited updates.
func (r *review) previewMigration(ctx context.Context, request preview.Request) (preview.Result, error) {
	request.Edits.Objects = preview.EditsOf(r.plan, r.seen.Spec)
	unlimited, err := preview.Run(ctx, r.Kops, request)
	if err == nil && r.plan.Problem.Via == plan.Kops {
		request.MayLackDigest = either(request.MayLackDigest, func(image string) bool { return slices.Contains(unlimited.Undigested, image) })
		r.found.Objection, err = preview.CheckLimitedUpdates(ctx, r.Kops, request, r.plan, unlimited.Resources)
	}
	return unlimited, err
}

// previewNewBalancer adds the update in which the previous kOps creates an NLB beside the Classic Load Balancer to what was shown.
func (r *review) previewNewBalancer(ctx context.Context, request preview.Request) error {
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
	request.Edits.Objects = changes.Objects
	creation, err := preview.Run(ctx, last, request)
	if err != nil {
		return fmt.Errorf("whether kOps %s can create the NLB: %w", last.Version, err)
	}
	r.shown.Add(creation)
	return nil
}

func either(a, b func(string) bool) func(string) bool {
	return func(image string) bool { return a(image) || b(image) }
}

func (r *review) addDrift(c drift.Cluster, changes []drift.Change, of preview.Result) {
	t := r.in.Shell()
	t.LifecycleOverrides = r.Overrides // a fix repeats the operator's, and Muster adds the cluster's
	for _, change := range changes {
		d := audit.Drift{Resource: change.Resource.Address(), Text: "an update would " + change.Text, Harmless: !change.Blocks()}
		if !d.Harmless {
			d.Fix = c.Fix(change, of, t)
		}
		r.found.Drift = append(r.found.Drift, d)
	}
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
