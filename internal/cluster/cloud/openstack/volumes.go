package openstack

import (
	"context"

	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	attempt := "list volumes of " + p.config.Cluster
	s, err := p.login(ctx)
	if err != nil {
		return nil, err
	}
	client, err := openstack.NewBlockStorageV3(s.provider, s.region)
	if err != nil {
		return nil, s.explainEndpoint(attempt, err)
	}
	listed, err := listAll(ctx, attempt, volumes.List(client, volumes.ListOpts{}), volumes.ExtractVolumes)
	for _, v := range listed {
		found := cloud.EtcdVolume{ID: v.ID, Name: v.Name}
		for _, a := range v.Attachments {
			found.Instance = a.ServerID
		}
		if v.Metadata[metaCluster] == p.config.Cluster && v.Metadata["k8s.io/role/control-plane"] == "1" && v.Status != "deleting" {
			all = append(all, found.ForEtcdTags(v.Metadata, "k8s.io/etcd/")...)
		}
	}
	return all, err
}
