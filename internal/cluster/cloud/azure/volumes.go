package azure

import (
	"context"
	"path"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

// disk is of Compute 2021-12-01.
type disk struct {
	Name string
	Tags map[string]string
	// ManagedBy is the ID of the machine that it is attached to.
	ManagedBy string
}

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	disks, err := list[disk](ctx, p, "list disks of "+p.config.Cluster, p.resourceGroupURL("Microsoft.Compute/disks?api-version=2021-12-01"))
	for _, d := range disks {
		found := cloud.EtcdVolume{ID: d.Name}
		if d.ManagedBy != "" {
			found.Instance = path.Base(d.ManagedBy)
		}
		if d.Tags["kubernetes.io_cluster_"+p.config.Cluster] == "owned" && d.Tags["k8s.io_role_control-plane"] == "1" {
			all = append(all, found.ForEtcdTags(d.Tags, "k8s.io_etcd_")...)
		}
	}
	return all, err
}
