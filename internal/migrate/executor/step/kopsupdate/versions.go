package kopsupdate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// deleteEqualVersions deletes the launch template versions that an update has added without changing their contents.
// kOps adds one in every update if it cannot read a field back, such as instanceInterruptionBehavior without maxPrice
// (v1.36.2:upup/pkg/fi/cloudup/awstasks/launchtemplate_target_api.go:138), and kops rolling-update then lists all nodes of the group.
//
// It fails only if repeating the update can help, and never in a rollback: the nodes work either way.
func (u Update) deleteEqualVersions(ctx context.Context, before step.Snapshot, logf func(string)) error {
	if !u.Env.OnAWS() || u.Env.ViaTerraform() {
		return nil
	}
	defer u.Env.InvalidateSnapshot()
	after, err := u.Env.ObserveCloud(ctx)
	isWorthRepeating := err != nil
	if err == nil {
		for _, g := range after.Cloud.Groups {
			previous, _ := before.Group(g.Name)
			// A rollback deletes what a killed process has left in its last step.
			err = errors.Join(err, u.revertToFirst(ctx, g, equalVersions(previous.Template, g, !u.Rollback && !u.Env.Began.IsZero()), logf))
		}
		isWorthRepeating = errors.Is(err, cloud.ErrTransient) || ctx.Err() != nil
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("delete the launch template versions that change nothing: %w", err)
	if isWorthRepeating && !u.Rollback {
		return err
	}
	logf("could not " + humanize.Line(err.Error()))
	return nil
}

// revertToFirst returns a group to the first of some versions that needs no version from before the run to be deleted.
func (u Update) revertToFirst(ctx context.Context, g cloud.Group, versions []int, logf func(string)) (err error) {
	for _, version := range versions {
		err = u.Env.Infrastructure.RevertTemplate(ctx, g.ID, strconv.Itoa(version), u.Env.Began)
		if err == nil {
			logf(fmt.Sprintf("deleted the launch template versions of %s after %d, since the update has not changed the contents", g.Name, version))
		}
		if err == nil || errors.Is(err, cloud.ErrTransient) {
			break
		}
	}
	return err
}

// equalVersions returns the launch template versions that a group may return to after an update, the oldest first. There are none unless
// the update has added a version with the previous contents. In a resumed run, the previous version may be such a copy itself, which a
// killed process has left, so the earlier versions of up-to-date instances count too.
//
// If the group has launched an instance from the new version, kOps lists either that instance or the earlier ones. The new version stays
// only if there are no earlier ones.
func equalVersions(previous cloud.Template, g cloud.Group, resumed bool) (versions []int) {
	now := g.Template
	last, err := strconv.Atoi(previous.Version)
	if err != nil || now.ID != previous.ID || now.Version == previous.Version || now.Content == "" || now.Content != previous.Content {
		return nil
	}
	for _, i := range slices.Concat(g.Living(), g.Warm()) {
		if number, err := strconv.Atoi(i.Version); err == nil && !step.IsOutdated(i) {
			versions = append(versions, number)
		}
	}
	if len(versions) > 0 && slices.Min(versions) > last {
		return nil
	}
	versions = slices.DeleteFunc(versions, func(number int) bool { return !resumed || number >= last })
	slices.Sort(versions)
	return append(slices.Compact(versions), last)
}
