package kopsupdate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
)

// withPinnedImages calls update while each instance group's spec has the AMI of its launch template; see package imagepin. It also
// removes the pins that a killed process has left.
func withPinnedImages(ctx context.Context, env *step.Env, seen step.Snapshot, logf func(string), update func() error) (err error) {
	defer func() { err = errors.Join(err, unpinImages(ctx, env, seen)) }()
	images := imagepin.Images(seen.Spec, seen.Cloud)
	for _, group := range slices.Sorted(maps.Keys(images)) {
		logf(fmt.Sprintf("keeping %s on %s during this update", group, images[group]))
		if err := editGroup(ctx, env, group, func(manifest []byte) ([]byte, error) { return imagepin.Pin(manifest, images[group]) }); err != nil {
			return err
		}
	}
	return update()
}

// Skip takes the place of [Previewed.Apply] if the update is not needed. It removes the pins that a killed process has left.
func (p Previewed) Skip(ctx context.Context) error { return unpinImages(ctx, p.Env, p.seen) }

func unpinImages(ctx context.Context, env *step.Env, seen step.Snapshot) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.RequestTimeout)
	defer cancel()
	for _, g := range seen.Spec.Groups {
		err = errors.Join(err, editGroup(ctx, env, g.Name, imagepin.Unpin))
	}
	return err
}

// editGroup edits an instance group's spec with compare-and-swap. It writes nothing if the edit changes nothing.
func editGroup(ctx context.Context, env *step.Env, name string, edit func([]byte) ([]byte, error)) error {
	key := store.Paths(env.Problem.Cluster).Group(name)
	if _, err := store.Edit(ctx, env.Store, key, edit); err != nil {
		return fmt.Errorf("change spec.image in %s: %w", store.Where(env.Store, key), err)
	}
	return nil
}
