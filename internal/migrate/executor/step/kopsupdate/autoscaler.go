package kopsupdate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// keepingAutoscaler runs an update that leaves out the workers, and then puts Cluster Autoscaler's add-on back as it was. kOps
// renders it without node groups then, and no flag excludes one add-on. The update of all instance groups that follows in every
// run rewrites it.
func (u Update) keepingAutoscaler(ctx context.Context, logf func(string), update func() error) error {
	_, before, found, err := u.readAddon(ctx, kops.AutoscalerAddon)
	if err != nil {
		return err
	}
	if !found {
		return update()
	}
	paths := store.Paths(u.Env.Problem.Cluster)
	key := path.Join(paths.Addons(), before.Manifest)
	manifest, err := u.Env.Store.Get(ctx, key)
	if err != nil {
		return fmt.Errorf("read %s: %w", store.Where(u.Env.Store, key), err)
	}
	updateErr := update() // which may have written the add-on even if it fails

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.RequestTimeout)
	defer cancel()
	channel, after, found, err := u.readAddon(ctx, kops.AutoscalerAddon)
	if err == nil && found && after.Hash != before.Hash {
		logf("keeping the node groups of Cluster Autoscaler, which kOps leaves out of this update")
		// The manifest comes first: the control plane records the channel's hash for whatever it finds.
		if _, err = u.Env.Store.Put(ctx, path.Join(paths.Addons(), after.Manifest), manifest.Data, store.Any); err == nil {
			_, err = u.Env.Store.Put(ctx, channel.Key, bytes.ReplaceAll(channel.Data, []byte(after.Hash), []byte(before.Hash)), channel.Version)
		}
	}
	if err != nil {
		err = fmt.Errorf("keep the add-on %s: %w", kops.AutoscalerAddon, err)
	}
	return errors.Join(updateErr, err)
}

// readAddon returns the bootstrap channel, and its entry of an add-on.
func (u Update) readAddon(ctx context.Context, name string) (channel store.Object, _ addons.Addon, found bool, err error) {
	key := store.Paths(u.Env.Problem.Cluster).BootstrapChannel()
	var all []addons.Addon
	if channel, err = u.Env.Store.Get(ctx, key); err == nil {
		all, err = addons.Parse(channel.Data)
	}
	if err != nil {
		return channel, addons.Addon{}, false, fmt.Errorf("read %s: %w", store.Where(u.Env.Store, key), err)
	}
	addon, found := lists.Find(all, func(a addons.Addon) bool { return a.Name == name })
	return channel, addon, found, nil
}
