package change

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// A Reviewer says what updates would change in one cluster, as it was observed. It is not safe for concurrent use.
type Reviewer struct {
	// Seen is the cluster. Required.
	Seen *observe.Cluster
	// Store is its state store, or a draft of that. Spec and Features are the spec in it. All three are required.
	Store    store.Store
	Spec     *cluster.Cluster
	Features kops.Spec
	// Unapplied are the operator's edits of the spec that no update has applied. Default none.
	Unapplied []unapplied.Change

	// API is the cluster's API. If it is nil, add-ons are not compared.
	API liveaddons.API
	// SkipAddons is called if not all objects of the add-ons can be read, and reports whether to go on with the others. Default: the
	// review fails.
	SkipAddons func(ctx context.Context, cause error) bool

	// Overrides are the lifecycle overrides of every update.
	Overrides string
	// NewCredentials looks up the environment variables whose credentials the operator wants kOps to copy into the cluster. If it is nil,
	// the operator has not asked for that.
	NewCredentials func(variable string) string
	// MayLackDigest reports of an image whether kOps may fail to look up its digest. Default: those that have none in the state store.
	// Each preview adds the images for which that has failed.
	MayLackDigest func(image string) bool

	addons         []addondiff.Addon
	skipped        error              // why not all of them could be read
	tester         *liveaddons.Tester // nil until the add-ons are read
	credentials    []kops.CredentialChange
	hasCredentials bool
}

// An Update is one run of kops update cluster, for all instance groups.
type Update struct {
	Kops *kopsbin.Kops
	// Edits are made to a copy of the spec first. The reviewer adds the pins of the groups' images.
	Edits preview.Edits
	// Downgrade means that Kops is older than the kOps that last updated the cluster.
	Downgrade bool
}

// An Answer is what an update would change. The zero value is that of an update that changes nothing.
type Answer struct {
	preview.Result
	// Changes are the differences of Result that kOps would apply, and the edits of add-ons that would be lost.
	Changes []drift.Change
	// Stuck are the add-ons that kOps cannot apply, today or after the update.
	Stuck []drift.StuckAddon

	update  Update
	cluster drift.Cluster
}

// Unexpected returns the changes that are known to be harmful, and that are no part of any migration.
func (a Answer) Unexpected() []drift.Change { return a.cluster.Unexpected(a.Result) }

// A PreviewError reports that kOps has made no preview. Its cause is a [*preview.RefusedError] if kOps refuses the spec.
type PreviewError struct{ Err error }

func (e *PreviewError) Error() string { return e.Err.Error() }

func (e *PreviewError) Unwrap() error { return e.Err }

// Review returns what an update would change.
func (r *Reviewer) Review(ctx context.Context, u Update) (Answer, error) {
	if err := r.readDigests(ctx); err != nil {
		return Answer{}, err
	}

	result, err := preview.Run(ctx, u.Kops, r.newRequest(u))
	if err != nil {
		return Answer{}, &PreviewError{err}
	}
	return r.judge(ctx, u, result)
}

// A pendingReview is a review whose preview runs beside others.
type pendingReview struct {
	update  Update
	preview *preview.Pending
}

// start begins the review of an update in a batch. subject is as in [preview.Batch.Start].
func (r *Reviewer) start(batch *preview.Batch, subject string, u Update) *pendingReview {
	return &pendingReview{update: u, preview: batch.Start(subject, u.Kops, r.newRequest(u))}
}

// finish is [Reviewer.Review] for a review that has begun.
func (r *Reviewer) finish(ctx context.Context, p *pendingReview) (Answer, error) {
	if err := r.readDigests(ctx); err != nil {
		return Answer{}, err
	}

	result, err := p.preview.Wait(r.MayLackDigest)
	if err != nil {
		return Answer{}, &PreviewError{err}
	}
	return r.judge(ctx, p.update, result)
}

// judge returns the answer for kOps's preview of an update.
func (r *Reviewer) judge(ctx context.Context, u Update, result preview.Result) (Answer, error) {
	mayLackDigest := r.MayLackDigest
	r.MayLackDigest = func(image string) bool {
		return mayLackDigest(image) || slices.Contains(result.Undigested, image)
	}

	changesAddons := result.Channel(r.Spec.Name) != nil
	if changesAddons {
		if err := r.readAddons(ctx); err != nil {
			return Answer{}, err
		}
	}
	if err := r.readCredentials(ctx); err != nil {
		return Answer{}, err
	}

	a := Answer{Result: result, update: u, cluster: r.cluster()}
	a.cluster.Outcomes, a.cluster.Remakes, a.Stuck = r.tryAddons(ctx, result)
	a.Changes = a.cluster.Changes(result)
	return a, nil
}

// newRequest asks for the preview of an update.
func (r *Reviewer) newRequest(u Update) preview.Request {
	request := preview.Request{
		Store: r.Store, Cluster: r.Spec.Name, Edits: u.Edits, MayLackDigest: r.MayLackDigest,
		Update: plan.Update{Downgrade: u.Downgrade, Overrides: r.Overrides},
	}
	request.Edits.Images = imagepin.Images(r.Spec, r.Seen.Cloud)
	return request
}

// readDigests gives MayLackDigest its default.
func (r *Reviewer) readDigests(ctx context.Context) (err error) {
	if r.MayLackDigest == nil {
		r.MayLackDigest, err = preview.MayLackDigest(ctx, r.Store, r.Spec.Name)
	}
	return err
}

// cluster returns what the reviewer knows apart from a preview.
func (r *Reviewer) cluster() drift.Cluster {
	return drift.Cluster{
		Name: r.Spec.Name, Spec: r.Features, Cloud: r.Seen.Cloud,
		Edited: len(r.Unapplied) > 0, Unapplied: r.Unapplied, Addons: r.addons, Credentials: r.credentials,
	}
}

// readCredentials finds the credentials that the operator has asked to replace, once.
func (r *Reviewer) readCredentials(ctx context.Context) error {
	if r.hasCredentials || r.NewCredentials == nil {
		return nil
	}

	credentials, err := r.Seen.ChangedCredentials(ctx, r.NewCredentials)
	if err != nil {
		return fmt.Errorf("which credentials kOps would replace: %w", err)
	}
	r.credentials, r.hasCredentials = credentials, true
	return nil
}
