package scaleway

import (
	"context"
	"errors"
	"fmt"

	"github.com/scaleway/scaleway-sdk-go/api/instance/v1"
	"github.com/scaleway/scaleway-sdk-go/scw"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

const tagEtcd = "noprefix=kops.k8s.io/etcd"

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	for _, zone := range p.zones {
		r, err := p.instances.ListVolumes(&instance.ListVolumesRequest{Zone: zone, Project: p.projectFilter(), Tags: []string{tagCluster + "=" + p.config.Cluster}},
			scw.WithContext(ctx), scw.WithAllPages())
		switch err = rest.Classify(fmt.Sprintf("list volumes of %s in %s", p.config.Cluster, zone), err); {
		case errors.Is(err, cloud.ErrNotFound): // a zone without instances has no such list
			continue
		case err != nil:
			return nil, err
		}
		for _, v := range r.Volumes {
			found := cloud.EtcdVolume{ID: v.ID, Name: v.Name, Etcd: tagValue(v.Tags, tagEtcd), Group: tagValue(v.Tags, tagGroup), Tag: tagEtcd}
			if v.Server != nil {
				found.Instance = v.Server.ID
			}
			if tagValue(v.Tags, tagCluster) == p.config.Cluster && roleFromTags(v.Tags) == cluster.RoleControlPlane && found.Etcd != "" && found.Group != "" {
				all = append(all, found)
			}
		}
	}
	return all, nil
}
