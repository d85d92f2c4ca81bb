package digitalocean

import (
	"context"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	volumes, err := allPages(ctx, "list volumes of "+p.config.Cluster, func(ctx context.Context, o *godo.ListOptions) ([]godo.Volume, *godo.Response, error) {
		return p.client.Storage.ListVolumes(ctx, &godo.ListVolumeParams{ListOptions: o})
	})
	for _, v := range volumes {
		tags, found := map[string]string{}, cloud.EtcdVolume{ID: v.ID, Name: v.Name}
		for _, tag := range v.Tags {
			key, value, _ := strings.Cut(tag, ":")
			tags[key] = value
		}
		for _, droplet := range v.DropletIDs {
			found.Instance = strconv.Itoa(droplet)
		}
		if tags[tagCluster] == hyphenated(p.config.Cluster) && tags["k8s-index"] != "" {
			all = append(all, found.ForEtcdTags(tags, "etcdCluster-")...)
		}
	}
	return all, err
}
