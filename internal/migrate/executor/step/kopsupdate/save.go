package kopsupdate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Save stores some copies, makes the run keep some of their edits, and then adds the copies to the run's account with some decisions. ctx
// is as for [reconcile.RecordDecisions].
//
// A copy's key follows from its contents, so no later copy replaces it.
func Save(ctx context.Context, env *step.Env, copies []addondiff.Copy, kept []drift.Change, decisions runstate.Decisions) error {
	for _, c := range copies {
		saved := runstate.SavedObject{Object: c.Object.ID().String(), Copy: c.Name(), At: time.Now().UTC().Truncate(time.Second)}
		err := putCopy(ctx, env, c)
		if err == nil {
			err = keepEdits(ctx, env, c, kept)
		}
		if err != nil {
			return fmt.Errorf("nothing was updated, because that would undo an edit of %s, and the object could not be saved: %w", saved.Object, err)
		}
		decisions.Saved = append(decisions.Saved, saved)
	}
	return reconcile.RecordDecisions(ctx, decisions)
}

// keepEdits makes the run keep those of some edits that a copy has.
func keepEdits(ctx context.Context, env *step.Env, c addondiff.Copy, kept []drift.Change) error {
	var paths []addondiff.Path
	for _, edit := range kept {
		if edit.AddonEdit.Object.String() == c.Object.ID().String() {
			paths = append(paths, edit.AddonEdit.Path)
		}
	}
	if len(paths) == 0 {
		return nil
	}

	record, err := keptedits.Read(ctx, env)
	if err != nil {
		return err
	}
	return record.Add(ctx, c, paths)
}

func putCopy(ctx context.Context, env *step.Env, c addondiff.Copy) error {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	data, err := json.Marshal(c)
	if err != nil {
		return err
	}

	_, err = env.Store.Put(ctx, runstate.SavedKey(env.Problem.Cluster, env.Run, c.Name()), data, store.Absent)
	if errors.Is(err, store.ErrConflict) { // it is saved already
		return nil
	}
	return err
}

// saveEdits saves the objects whose edits the update would undo. The account gets those edits, as kept or as given up, and the changes
// that the update makes although they were not shown.
func (p Previewed) saveEdits(ctx context.Context, unseen []drift.Change) error {
	record, err := p.readKeptEdits(ctx)
	if err != nil {
		return err
	}
	if len(record.Objects) > 0 && !p.IsUrgent(ctx) {
		record.NoteMissingEdits(ctx)
	}
	if err := p.checkKeptEdits(ctx, record); err != nil {
		return err
	}

	var kept, givenUp []drift.Change
	for _, c := range p.Changes {
		switch {
		case c.AddonEdit == nil:
		case record.Keeps(c.AddonEdit.Object) && c.Remake.IsPossible:
			kept = append(kept, c)
		case !record.Has(*c.AddonEdit): // otherwise a rollback tries it all the same
			givenUp = append(givenUp, c)
		}
	}
	for _, c := range unseen {
		if c.AddonEdit == nil && c.Blocks() {
			givenUp = append(givenUp, c)
		}
	}

	return Save(ctx, p.Env, p.Copies(), kept, runstate.Decisions{MadeAgain: change.MadeAgain(kept), GivenUp: change.GivenUp(givenUp)})
}

// readKeptEdits returns the run's record of them. A rollback goes on without it, and says so when it would make the edits again.
func (u Update) readKeptEdits(ctx context.Context) (*keptedits.Record, error) {
	record, err := keptedits.Read(ctx, u.Env)
	if u.Rollback {
		return record, nil
	}
	return record, err
}

// checkKeptEdits fails if a migration's update would undo a kept edit that could not be made again, unless the operator gives that up.
func (p Previewed) checkKeptEdits(ctx context.Context, record *keptedits.Record) error {
	for _, c := range p.Changes {
		isKept := c.AddonEdit != nil && record.Has(*c.AddonEdit)
		if p.Rollback || !isKept || c.Remake.Works() {
			continue
		}

		object, why := c.Resource.Address(), cmp.Or(c.Remake.Obstacle, "the update would delete the object")
		if !slices.Contains(p.Env.AllowedChanges, object) {
			return fmt.Errorf("nothing was updated, because your edit of %s could not be made again afterwards: %s; remove the cause and resume, or %s",
				object, why, keptedits.DescribeGivingUp(object))
		}
		if err := record.GiveUp(ctx, object, why); err != nil {
			return err
		}
	}
	return nil
}

// withoutKeptEdits returns some changes without the edits of the objects that the operator keeps. A migration still stops for a new one
// that it cannot make again.
func (p Previewed) withoutKeptEdits(ctx context.Context, changes []drift.Change) ([]drift.Change, error) {
	record, err := p.readKeptEdits(ctx)
	isKept := func(c drift.Change) bool {
		return c.AddonEdit != nil && record.Keeps(c.AddonEdit.Object) && (c.Remake.Works() || p.Rollback)
	}
	return slices.DeleteFunc(changes, isKept), err
}

// PrepareForTerraform comes before a step in which Terraform applies the add-ons. It tests their images in a mirror, and saves the objects
// whose edits the step would undo. Such a run needs neither the API nor the permissions for kOps's preview, so it goes on without them, and
// with the copies from its start.
func (u Update) PrepareForTerraform(ctx context.Context, logf func(string)) error {
	p, unknown := u.previewIfPossible(ctx, logf)
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := p.checkMirror(ctx, unknown, logf); err != nil {
		return err
	}

	if unknown != "" {
		logf("not checked: whether this step undoes an edit of an add-on that was made during the run: " + unknown)
		return nil
	}
	return p.saveEdits(ctx, nil)
}

// previewIfPossible returns the preview of the update, or else why there is none.
func (u Update) previewIfPossible(ctx context.Context, logf func(string)) (_ Previewed, unknown string) {
	switch {
	case u.Env.Kube == nil, u.Env.IsAPIDown(ctx):
		return Previewed{Update: u}, "Muster cannot reach the API"
	case u.Kops == nil:
		return Previewed{Update: u}, "Muster lacks the kOps that generates the files"
	}

	u.Downgrade = u.Rollback
	p, err := u.Preview(ctx, preview.Edits{}, logf)
	if err != nil {
		return p, humanize.Line(cause(err).Error())
	}
	return p, ""
}

// cause returns why a review has failed, without the advice of [explainFailedReview].
func cause(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}
