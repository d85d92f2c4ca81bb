package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

const (
	// defaultBackupInterval is that of etcd-manager (v1.36.2:pkg/apis/kops/cluster.go:724).
	defaultBackupInterval = 15 * time.Minute
	// backupMetaFile is the last object that etcd-manager writes of a backup, in a folder that is named TIME-SEQUENCE
	// (kubernetes-sigs/etcd-manager, pkg/backup/vfs.go).
	backupMetaFile = "_etcd_backup.meta"
	// maxIncompleteBackups bounds the folders that are opened in search of a complete backup.
	maxIncompleteBackups = 5
)

func (c *Cluster) inspectEtcdBackups(ctx context.Context, from Sources) {
	if c.Audit().NeedsMigration() {
		backups, gaps := c.Backups(ctx, from.Store)
		c.Inspection.Run.Backups, c.Inspection.Gaps = backups, append(c.Inspection.Gaps, gaps...)
	}
}

// Backups returns the latest backup of each etcd cluster. It lists only the names of the backups, of which etcd-manager keeps about 260 by
// default (v1.36.2:docs/operations/etcd_backup_restore_encryption.md). laterKops are versions of kOps that the control plane
// is going to have, whose etcd-manager must be able to restore the backups too.
func (c *Cluster) Backups(ctx context.Context, st store.Store, laterKops ...string) (backups []audit.Backup, gaps []cloud.Gap) {
	kopsVersions := append(c.controlPlaneKopsVersions(), laterKops...)
	for _, etcd := range c.etcdClusters() {
		latest := c.readLatestBackup(ctx, st, etcd)
		b := audit.Backup{Etcd: latest.Etcd, Interval: latest.Interval, Obstacles: c.Features.Spec.RestoreObstacles(etcd, kopsVersions)}
		if latest.Err != nil {
			gaps = append(gaps, cloud.Gap{What: audit.GapBackups, Subject: b.Etcd, Why: latest.Err.Error()})
			if b.Unread = true; len(b.Obstacles) > 0 {
				backups = append(backups, b)
			}
			continue
		}
		if b.Store, b.Found = latest.Store, !latest.Taken.IsZero(); b.Found {
			b.Age = time.Since(latest.Taken)
		}
		backups = append(backups, b)
	}
	return backups, gaps
}

// LatestBackup is what the backup store of an etcd cluster shows.
type LatestBackup struct {
	Etcd     string        // the etcd cluster's name
	Store    string        // the URL of its backup store
	Interval time.Duration // between backups, according to the spec
	Taken    time.Time     // by the node's clock; zero if there is no backup
	Err      error         // why the store could not be read
}

// IsOutOfReach reports whether the operator cannot read the backup store, however often Muster tries.
func (b LatestBackup) IsOutOfReach() bool {
	_, isUnreachable := errors.AsType[*unreachableError](b.Err)
	return isUnreachable || errors.Is(b.Err, store.ErrDenied)
}

// LatestBackups returns the latest complete backup of each etcd cluster.
func (c *Cluster) LatestBackups(ctx context.Context, st store.Store) (all []LatestBackup) {
	for _, etcd := range c.etcdClusters() {
		all = append(all, c.readLatestBackup(ctx, st, etcd))
	}
	return all
}

func (c *Cluster) readLatestBackup(ctx context.Context, st store.Store, etcd kops.Field) LatestBackup {
	b := LatestBackup{Etcd: etcd.At("name").Text(), Interval: defaultBackupInterval}
	if interval, err := time.ParseDuration(etcd.At("manager", "backupInterval").Text()); err == nil {
		b.Interval = interval
	}

	backupStore, prefix, err := c.openBackupStore(ctx, st, etcd)
	if b.Err = err; err == nil {
		b.Store = store.Where(backupStore, prefix)
		b.Taken, b.Err = latestBackup(ctx, backupStore, prefix)
	}
	return b
}

// MissingBackup is [audit.MissingBackup] for the current backups. runningKops is a version of kOps that the control plane may still have.
func (c *Cluster) MissingBackup(ctx context.Context, st store.Store, runningKops string) (why, fix string) {
	backups, gaps := c.Backups(ctx, st, runningKops)
	return audit.MissingBackup(c.Audit(), backups, gaps)
}

// controlPlaneKopsVersions returns the versions of kOps that the control-plane nodes were launched with, and the one that last
// updated the cluster. A node keeps its etcd-manager after an update.
func (c *Cluster) controlPlaneKopsVersions() (versions []string) {
	if c.Cloud != nil {
		for _, g := range c.Cloud.Groups {
			for _, i := range g.Living() {
				if g.Role == cluster.RoleControlPlane && i.Boot != nil {
					versions = append(versions, i.Boot.KopsVersion)
				}
			}
		}
	}
	return append(versions, c.Version)
}

// unreachableError reports a backup store that Muster cannot open with any credentials.
type unreachableError struct{ why string }

func (e *unreachableError) Error() string { return e.why }

// openBackupStore returns the store that has an etcd cluster's backupStore, and its key there
// (v1.36.2:pkg/model/components/etcdmanager/options.go:62).
func (c *Cluster) openBackupStore(ctx context.Context, state store.Store, etcd kops.Field) (_ store.Store, prefix string, _ error) {
	root := store.Where(state, "")
	base := strings.TrimRight(cmp.Or(c.Features.Spec.Cluster.At("configBase").Text(), root+c.Spec.Name), "/")
	url := strings.TrimRight(etcd.At("backups", "backupStore").Text(), "/")
	if url == "" && strings.HasPrefix(root, "file://") && !strings.HasPrefix(base, "file://") {
		return nil, "", &unreachableError{"this state store is a copy; etcd-manager writes the backups to " + base}
	}
	if url == "" {
		return state, c.Spec.Name + "/backups/etcd/" + etcd.At("name").Text(), nil
	}
	if st, prefix, err := store.Locate(ctx, state, url); !errors.Is(err, store.ErrUnsupported) {
		return st, prefix, err
	}
	return nil, "", &unreachableError{fmt.Sprintf("they are outside the state store; check them with: etcd-manager-ctl --backup-store=%s list-backups", url)}
}

// latestBackup returns the time of the latest complete backup; zero if there is none.
func latestBackup(ctx context.Context, st store.Store, prefix string) (time.Time, error) {
	names, err := st.Names(ctx, prefix)
	if err != nil {
		return time.Time{}, err
	}
	incomplete := 0
	for _, name := range slices.Backward(names) {
		stamp, _, _ := strings.Cut(name, "Z")
		taken, err := time.Parse(time.RFC3339, stamp+"Z")
		if err != nil {
			continue // such as the folder "control"
		}
		files, err := st.Names(ctx, path.Join(prefix, name))
		if err != nil || slices.Contains(files, backupMetaFile) {
			return taken, err
		}
		if incomplete++; incomplete == maxIncompleteBackups {
			return time.Time{}, fmt.Errorf("the latest %d in %s are incomplete", incomplete, store.Where(st, prefix))
		}
	}
	return time.Time{}, nil
}
