package hetzner

import (
	"context"
	"strconv"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

const labelVolumeRole = "kops.k8s.io/volume-role"

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	volumes, err := p.client.Volume.AllWithOpts(ctx, hcloud.VolumeListOpts{ListOpts: p.listOptions("")})
	for _, v := range volumes {
		found := cloud.EtcdVolume{ID: strconv.FormatInt(v.ID, 10), Name: v.Name, Etcd: v.Labels[labelVolumeRole], Group: v.Labels[labelGroup], Tag: labelVolumeRole}
		if v.Server != nil {
			found.Instance = strconv.FormatInt(v.Server.ID, 10)
		}
		if found.Etcd != "" && found.Group != "" {
			all = append(all, found)
		}
	}
	return all, rest.Classify("list volumes of "+p.config.Cluster, err)
}
