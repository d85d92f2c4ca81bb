package observe

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

// etcd-manager's files in a backup store (kubernetes-sigs/etcd-manager, pkg/commands/vfs.go).
const (
	controlFolder = "control"
	markerFile    = "etcd-cluster-created"
	commandFile   = "_command.json"
)

func (c *Cluster) inspectEtcdControl(ctx context.Context, _ Sources) {
	if !c.Audit().NeedsMigration() {
		return
	}
	for _, etcd := range c.etcdClusters() {
		folder, err := c.readEtcdControl(ctx, etcd)
		switch _, unreachable := errors.AsType[*unreachableError](err); {
		case err == nil:
			c.Inspection.Run.EtcdControl = append(c.Inspection.Run.EtcdControl, folder)
		case unreachable:
			c.Inspection.Run.EtcdElsewhere = append(c.Inspection.Run.EtcdElsewhere, folder.Etcd)
		default:
			c.Inspection.Gaps = append(c.Inspection.Gaps, cloud.Gap{What: "etcd-manager's control files", Subject: folder.Etcd, Why: err.Error()})
		}
	}
}

// EtcdControl reads the control files of the etcd clusters. It needs neither the cloud nor the API. It leaves out an etcd cluster whose
// backup store Muster cannot open, which the audit reports as not checked.
func (c *Cluster) EtcdControl(ctx context.Context) (all []audit.EtcdControl, _ error) {
	for _, etcd := range c.etcdClusters() {
		folder, err := c.readEtcdControl(ctx, etcd)
		if _, unreachable := errors.AsType[*unreachableError](err); unreachable {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read the control files of etcd cluster %s: %w", folder.Etcd, err)
		}
		all = append(all, folder)
	}
	return all, nil
}

func (c *Cluster) etcdClusters() []kops.Field {
	return c.Features.Spec.Cluster.At("etcdClusters").Items()
}

// readEtcdControl sets the name of the etcd cluster in its result even if it fails.
func (c *Cluster) readEtcdControl(ctx context.Context, etcd kops.Field) (audit.EtcdControl, error) {
	folder := audit.EtcdControl{Etcd: etcd.At("name").Text()}
	st, prefix, err := c.openBackupStore(ctx, c.store, etcd)
	if err != nil {
		return folder, err
	}
	prefix = path.Join(prefix, controlFolder)
	marker, err := st.Get(ctx, path.Join(prefix, markerFile))
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return folder, err
	}
	folder.MarkerURL, folder.HasMarker = store.Where(st, path.Join(prefix, markerFile)), len(marker.Data) > 0
	keys, err := st.List(ctx, prefix)
	for _, key := range keys {
		if path.Base(key) == commandFile {
			folder.Restores = append(folder.Restores, store.Where(st, key))
		}
	}
	return folder, err
}
