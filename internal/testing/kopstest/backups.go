package kopstest

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// BreakBackups keeps the etcd-manager of some control-plane instances from taking backups, as if its etcd could not be reached.
func (b *Booter) BreakBackups(on func(instance string) bool) { b.backupsFail.Store(&on) }

// standingBackup ends the name of the backup that [Booter.KeepBackupsRecent] writes. The booter takes no backups for its sake.
const standingBackup = "-standing/_etcd_backup.meta"

// KeepBackupsRecent spares a test with the real clock the wait for etcd-manager's interval. It gives each etcd cluster one backup of
// tomorrow, which counts as recent and as one of each new control plane.
func (b *Booter) KeepBackupsRecent(ctx context.Context) error {
	seen, err := observe.ReadStore(ctx, b.Store, b.Cluster)
	if err != nil {
		return err
	}

	tomorrow := time.Now().Add(24 * time.Hour).UTC().Format(time.RFC3339)
	for _, etcd := range seen.Features.Spec.Cluster.At("etcdClusters").Items() {
		key := path.Join(b.Cluster, "backups/etcd", etcd.At("name").Text(), tomorrow+standingBackup)
		if _, err := b.Store.Put(ctx, key, []byte("{}"), store.Any); err != nil {
			return err
		}
	}
	return nil
}

// DeleteStandingBackups undoes [Booter.KeepBackupsRecent].
func (b *Booter) DeleteStandingBackups(ctx context.Context) error {
	keys, err := b.Store.List(ctx, path.Join(b.Cluster, "backups/etcd"))
	for _, key := range keys {
		if strings.HasSuffix(key, standingBackup) {
			err = errors.Join(err, b.Store.Delete(ctx, key, store.Any))
		}
	}
	return err
}

// takeBackups plays etcd-manager's leader, which is the member with the lowest name. It asks any healthy member for a backup when it first
// leads, and then once in each interval (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/controller/controller.go:569).
//
// A test gives an etcd cluster its first backup. One that has none stands for a cluster whose backups do not work.
func (b *Booter) takeBackups(ctx context.Context, seen *observe.Cluster, there map[string]place) error {
	var members []place
	for _, at := range there {
		if at.role == cluster.RoleControlPlane {
			members = append(members, at)
		}
	}

	fails := b.backupsFail.Load()
	if !slices.ContainsFunc(members, func(at place) bool { return fails == nil || !(*fails)(at.ID) }) {
		return nil
	}
	leader := slices.MinFunc(members, func(a, b place) int { return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.ID, b.ID)) })

	if b.backedUp == nil {
		b.backedUp = map[[2]string]time.Time{}
	}
	for _, etcd := range seen.Features.Spec.Cluster.At("etcdClusters").Items() {
		name := etcd.At("name").Text()
		interval, _ := time.ParseDuration(etcd.At("manager", "backupInterval").Text()) // zero if it is not set
		process := [2]string{leader.ID, name}
		if time.Since(b.backedUp[process]) <= cmp.Or(interval, 15*time.Minute) {
			continue
		}

		if err := b.addBackup(ctx, path.Join(b.Cluster, "backups/etcd", name)); err != nil {
			return err
		}
		b.backedUp[process] = time.Now()
	}
	return nil
}

// addBackup writes the file by which a backup is complete (pkg/backup/vfs.go), if the folder has backups.
func (b *Booter) addBackup(ctx context.Context, folder string) error {
	const sequence = "-000001"

	names, err := b.Store.Names(ctx, folder)
	if err != nil || !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, sequence) }) {
		return err
	}

	_, err = b.Store.Put(ctx, path.Join(folder, time.Now().UTC().Format(time.RFC3339)+sequence, "_etcd_backup.meta"), []byte("{}"), store.Any)
	return err
}
