package kopsexec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/executor/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// restoreTemplates returns the update of a rollback: the kOps that created the cluster applies
// the original spec.
func (up updater) restoreTemplates(role cluster.Role) step.ActionsFunc {
	return func(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
		if up.env.IsDoneInThisProcess(s.ID) && !w.IncludeDone {
			return nil, nil
		}
		updates := up.restoringUpdates(s)
		check := "the workers' launch templates use the original DNS mode"
		if role == cluster.RoleControlPlane {
			check = "the control plane's launch templates use the original DNS mode"
		}
		return []reconcile.Action{{
			ID: "restore", What: s.Title, Timeout: step.UpdateTimeout,
			Commands: lists.Map(updates, func(u kopsupdate.Update) string { return up.env.OldKopsCommand(u.Args()).String() }),
			Do: func(ctx context.Context, logf func(string)) error {
				for _, u := range updates {
					if err := up.runRestore(ctx, u, logf); err != nil {
						return err
					}
				}
				return up.env.MarkDoneOnSuccess(s, loadbalancer.RestoreCrossZone(ctx, up.env, w, logf))
			},
			Gates: []reconcile.Gate{
				up.env.VerdictGate(check, time.Minute, func(_ context.Context, w step.Snapshot) (journal.Verdict, string) {
					return up.replacer.CheckRestored(w, role)
				}),
				up.newNodesJoinGate(),
			},
		}}, nil
	}
}

// restoringUpdates returns the updates that a step runs with the previous kOps.
func (up updater) restoringUpdates(s plan.Planned) []kopsupdate.Update {
	return lists.Map(up.env.Problem.Updates(s.ID), func(u plan.Update) kopsupdate.Update {
		return kopsupdate.Update{Update: u, Env: up.env, Kops: up.env.OldKops, Rollback: true}
	})
}

// runRestore runs an update with the previous kOps. Only the control plane's is limited.
func (up updater) runRestore(ctx context.Context, u kopsupdate.Update, logf func(string)) error {
	run := func() error { return u.Run(ctx, logf) }
	if u.Roles == "" {
		return run()
	}
	return up.keepingAutoscaler(ctx, logf, run)
}

// keepingAutoscaler runs an update that leaves out the workers, and then puts Cluster Autoscaler's add-on back as it was. kOps
// renders it without node groups then, and no flag excludes one add-on. The update of all instance groups that follows in every
// rollback rewrites it.
func (up updater) keepingAutoscaler(ctx context.Context, logf func(string), update func() error) error {
	_, before, found, err := up.readAddon(ctx, kops.AutoscalerAddon)
	if err != nil {
		return err
	}
	if !found {
		return update()
	}
	paths := store.Paths(up.env.Problem.Cluster)
	key := path.Join(paths.Addons(), before.Manifest)
	manifest, err := up.env.Store.Get(ctx, key)
	if err != nil {
		return fmt.Errorf("read %s: %w", store.Where(up.env.Store, key), err)
	}
	updateErr := update() // which may have written the add-on even if it fails

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.RequestTimeout)
	defer cancel()
	channel, after, found, err := up.readAddon(ctx, kops.AutoscalerAddon)
	if err == nil && found && after.Hash != before.Hash {
		logf("keeping the node groups of Cluster Autoscaler, which kOps leaves out of this update")
		// The manifest comes first: the control plane records the channel's hash for whatever it finds.
		if _, err = up.env.Store.Put(ctx, path.Join(paths.Addons(), after.Manifest), manifest.Data, store.Any); err == nil {
			_, err = up.env.Store.Put(ctx, channel.Key, bytes.ReplaceAll(channel.Data, []byte(after.Hash), []byte(before.Hash)), channel.Version)
		}
	}
	if err != nil {
		err = fmt.Errorf("keep the add-on %s: %w", kops.AutoscalerAddon, err)
	}
	return errors.Join(updateErr, err)
}

// readAddon returns the bootstrap channel, and its entry of an add-on.
func (up updater) readAddon(ctx context.Context, name string) (channel store.Object, _ addons.Addon, found bool, err error) {
	key := store.Paths(up.env.Problem.Cluster).BootstrapChannel()
	var all []addons.Addon
	if channel, err = up.env.Store.Get(ctx, key); err == nil {
		all, err = addons.Parse(channel.Data)
	}
	if err != nil {
		return channel, addons.Addon{}, false, fmt.Errorf("read %s: %w", store.Where(up.env.Store, key), err)
	}
	addon, found := lists.Find(all, func(a addons.Addon) bool { return a.Name == name })
	return channel, addon, found, nil
}
