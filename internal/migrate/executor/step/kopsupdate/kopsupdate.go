// Package kopsupdate runs kops update cluster so that it applies only what the operator was shown.
//
// kOps has no saved plan: each update computes its changes anew, from the spec, from the cloud as it is then, and from whatever the spec
// leaves open. So every update of a run goes through this package, which
//
//   - previews it first, and stops at a change that package shown does not know,
//   - saves each object in the cluster whose edits it would undo, for the operator or for package keptedits,
//   - keeps the AMIs and the images' digests as they were when the run began,
//   - passes the lifecycle overrides of the cluster and of the operator, and
//   - verifies that the keysets, the secrets and etcd's volumes are the same afterwards.
package kopsupdate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// Update is one run of kops update cluster.
type Update struct {
	plan.Update
	Env *step.Env
	// Kops runs it. Only [Update.Args] works without one.
	Kops *kopsbin.Kops
	// Rollback means that it is a part of a rollback, which nothing may hold up while the API is down.
	Rollback bool
	// Accepts reports whether the operator has accepted a finding. Only [Update.PrepareForTerraform] asks. Default: none is accepted.
	Accepts func(findingID, subject string) bool
}

// Args returns the arguments of kops.
func (u Update) Args() []string {
	return u.With(u.Env.Shell.LifecycleOverrides).Args(u.Env.Problem.Cluster)
}

// outagePreviewTimeout bounds a preview while the API is down.
const outagePreviewTimeout = time.Minute

// IsUrgent reports whether the update is a part of a rollback that has to bring the API back.
func (u Update) IsUrgent(ctx context.Context) bool { return u.Rollback && u.Env.IsAPIDown(ctx) }

// Run previews the update, and applies it unless it would change something that the operator has not seen.
func (u Update) Run(ctx context.Context, logf func(string)) error {
	switch {
	case u.Kops == nil && u.Rollback:
		return step.ErrNoOldKops
	case u.Kops == nil:
		return u.Env.NoKopsError()
	case u.LeavesOutWorkers():
		return u.keepingAutoscaler(ctx, logf, func() error { return u.previewAndApply(ctx, logf) })
	}
	return u.previewAndApply(ctx, logf)
}

func (u Update) previewAndApply(ctx context.Context, logf func(string)) error {
	p, err := u.Preview(ctx, preview.Edits{}, logf)
	switch {
	case err == nil:
		return p.Apply(ctx, logf)
	case u.IsUrgent(ctx):
		logf("the API is down, so the update runs although " + humanize.Line(err.Error()))
		u.Overrides = kops.LeaveAlone(balancersToKeep(p.seen)...)
		_, err = u.run(ctx, u.Args(), kopsbin.AnyImage, logf)
	}
	return err
}

// Previewed is an update with its preview.
type Previewed struct {
	Update
	change.Answer

	seen     step.Snapshot
	reviewer *change.Reviewer
	// wasPending reports whether an update before the run would have made the same change. It is nil except in a rollback.
	wasPending func(drift.Change) bool
}

// Preview returns what an update of all instance groups would change now, after some edits. A limited update makes a part of these
// changes, and a later one the rest, so a change that would stop the run stops it as early as possible.
func (u Update) Preview(ctx context.Context, edits preview.Edits, logf func(string)) (p Previewed, err error) {
	p.Update = u
	if u.IsUrgent(ctx) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, outagePreviewTimeout)
		defer cancel()
	}
	if err := u.Env.CheckKeys(ctx); err != nil { // the preview would take a changed key for a change that the operator can allow
		return p, err
	}
	if p.seen, err = u.Env.ObserveCloud(ctx); err != nil {
		return p, err
	}
	if p.reviewer, err = u.newReviewer(ctx, p.seen, logf); err != nil {
		return p, err
	}

	logf("previewing the update with kOps " + u.Kops.Version)
	p.Answer, err = p.reviewer.Review(ctx, change.Update{Kops: u.Kops, Edits: edits, Downgrade: u.Downgrade})
	if err != nil {
		return p, explainFailedReview(err)
	}

	p.leaveOutVolumes(logf)
	if u.Rollback {
		err = p.keepWhatTheMigrationHasKept(ctx)
	}
	return p, err
}

func explainFailedReview(err error) error {
	if _, ofKops := errors.AsType[*change.PreviewError](err); ofKops {
		return fmt.Errorf("kOps's preview of the update failed: %w%s", err, channelAdvice(err))
	}
	if unread, ofAddons := errors.AsType[*change.AddonError](err); ofAddons {
		advice := ""
		if kube.IsDenied(unread.Err) {
			advice = "; resume as a user who may get and list the objects of kOps's add-ons; " + access.Advice
		}
		return fmt.Errorf("nothing was updated, because it is unknown whether that would undo an edit of an add-on: %w%s", unread.Err, advice)
	}
	return err
}

// channelAdvice says how to go on if kOps's channel has begun to require a newer version during the run
// (v1.36.2:upup/pkg/fi/cloudup/apply_cluster.go, validateKopsVersion and validateKubernetesVersion).
func channelAdvice(err error) string {
	if strings.Contains(err.Error(), "upgrade is required") {
		return "; kOps's channel has changed since the run began, so set KOPS_RUN_OBSOLETE_VERSION=1 until it ends"
	}
	return ""
}

// Apply applies the update, unless [Previewed.Check] fails and the update is not urgent.
func (p Previewed) Apply(ctx context.Context, logf func(string)) error {
	if p.IsUrgent(ctx) {
		return p.applyUrgently(ctx, logf)
	}
	if err := p.Check(ctx, logf); err != nil {
		return err
	}
	if err := p.pullNewImages(ctx, logf); err != nil {
		return err
	}
	if err := p.apply(ctx, logf); err != nil {
		return err
	}
	return p.recordAttempt(ctx)
}

func (p Previewed) apply(ctx context.Context, logf func(string)) error {
	p.logPendingChanges(logf)
	p.Kops = p.kopsForVolumes()
	_, err := p.run(ctx, p.Args(), p.reviewer.MayLackDigest, logf)
	return err
}

// applyUrgently applies the update whatever its preview says. It leaves out as much of what the operator has not seen as the rollback
// can do without.
func (p Previewed) applyUrgently(ctx context.Context, logf func(string)) error {
	_, unseen, err := p.compare(ctx)
	if err != nil {
		logf("the API is down, so the update runs although its changes could not be checked: " + humanize.Line(err.Error()))
	}

	var made []drift.Change
	for _, c := range unseen {
		if c.CanBeKept() {
			p.Skips = lists.Union(p.Skips, []string{c.Resource.Type})
			logf("the API is down, so the update goes on without this change that you were not shown: " + c.String())
		} else {
			logf("the API is down, so the update goes on although you were not shown this change: " + c.String())
			made = append(made, c)
		}
	}
	if err := p.saveEdits(ctx, made); err != nil {
		logf("the API is down, so the update goes on although this has failed: " + humanize.Line(cause(err).Error()))
	}

	err = p.apply(ctx, logf)
	if _, lacksDigests := errors.AsType[*kopsbin.DigestError](err); lacksDigests {
		_, err = p.run(ctx, p.Args(), kopsbin.AnyImage, logf)
	}
	return err
}

// Generate runs an update whose arguments make it write Terraform's files. It needs no preview, since the saved plan of those files is
// checked. That check cannot tell whether a digest is missing.
func (u Update) Generate(ctx context.Context, args []string, logf func(string)) error {
	record, err := readRecord(ctx, u.Env)
	if err != nil {
		return err
	}
	mayLack, err := mayLackDigest(ctx, u.Env)
	if err != nil {
		return err
	}
	undigested, err := u.run(ctx, args, mayLack, logf)
	if lost := slices.DeleteFunc(undigested, mayLack); err == nil && len(lost) > 0 && record != nil && !u.IsUrgent(ctx) {
		return fmt.Errorf("%w; do not apply the generated files", &kopsbin.DigestError{Images: lost})
	}
	return err
}

// run runs kops with the AMIs pinned, unless etcd could lose its data. It returns the images that are left without a digest.
func (u Update) run(ctx context.Context, args []string, mayLackDigest func(string) bool, logf func(string)) (undigested []string, err error) {
	if err := u.Env.Etcd().CheckUpdate(ctx); err != nil {
		return nil, err
	}
	before, err := u.Env.ObserveCloud(ctx)
	if err != nil {
		return nil, err
	}
	runKops := func() (err error) {
		undigested, err = u.Kops.RunUpdate(ctx, args, mayLackDigest, logf)
		return u.Env.StoreFailureOutput(ctx, err)
	}
	update := func() error {
		if u.Env.ViaTerraform() { // kOps only writes files
			return runKops()
		}
		return reconcile.RunUpdate(ctx, runKops)
	}
	err = withPinnedImages(ctx, u.Env, before, logf, func() error { return u.Env.GuardKeys(ctx, logf, update) })
	deleteErr := u.deleteEqualVersions(ctx, before, logf) // an update that fails may have added versions, too
	if err == nil {
		err = deleteErr
	}
	return undigested, err
}
