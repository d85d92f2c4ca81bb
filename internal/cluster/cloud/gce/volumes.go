package gce

import (
	"context"
	"net/url"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

type disk struct {
	Name, Status string
	Labels       map[string]string
	Users        []string // links to instances
}

// EtcdVolumes implements [cloud.EtcdVolumeLister].
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := survey.WithDeadline(ctx)
	defer cancel()
	s, err := p.login(ctx)
	if err != nil {
		return nil, err
	}
	disks, err := list[disk](ctx, s, "list disks of "+p.config.Cluster, "aggregated/disks", "disks")
	for _, d := range disks {
		if d.Labels[labelCluster] != strings.ReplaceAll(p.config.Cluster, ".", "-") || d.Labels["k8s-io-role-master"] != "master" || d.Status == "DELETING" {
			continue
		}
		found := cloud.EtcdVolume{ID: d.Name}
		for _, user := range d.Users {
			found.Instance = lastURLSegment(user)
		}
		for key, value := range d.Labels {
			d.Labels[key] = decodeLabel(value)
		}
		all = append(all, found.ForEtcdTags(d.Labels, "k8s-io-etcd-")...)
	}
	return all, err
}

// decodeLabel decodes a value in which kOps has written each special character as a hyphen and two hexadecimal digits
// (v1.36.2:upup/pkg/fi/cloudup/gce/labels.go, EncodeGCELabel). Any other value stays as it is.
func decodeLabel(value string) string {
	decoded, err := url.PathUnescape(strings.ReplaceAll(value, "-", "%"))
	if err != nil {
		return value
	}
	return decoded
}
