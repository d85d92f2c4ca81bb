package aws

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

var _ cloud.EtcdVolumeLister = (*Provider)(nil)

// EtcdVolumes returns the volumes that have the three tags by which etcd-manager finds them
// (v1.36.2:pkg/model/components/etcdmanager/model.go:536).
func (p *Provider) EtcdVolumes(ctx context.Context) (all []cloud.EtcdVolume, _ error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	filters := []ec2types.Filter{filter("tag:kubernetes.io/cluster/"+p.cluster, "owned"), filter("tag:k8s.io/role/control-plane", "1")}
	in := &ec2.DescribeVolumesInput{Filters: filters}
	volumes, err := callPages(ctx, &recorder{}, describeVolumes, p.cluster, p.ec2.DescribeVolumes, in, &in.NextToken,
		func(out *ec2.DescribeVolumesOutput) ([]ec2types.Volume, *string) { return out.Volumes, out.NextToken })

	for _, v := range volumes {
		all = append(all, etcdVolumesOf(v)...)
	}
	return all, err
}

// etcdVolumesOf returns a volume once for each etcd cluster whose tag it has. The root volume of a control-plane node has none.
func etcdVolumesOf(v ec2types.Volume) []cloud.EtcdVolume {
	if v.State == ec2types.VolumeStateDeleting || v.State == ec2types.VolumeStateDeleted {
		return nil
	}
	found := cloud.EtcdVolume{ID: aws.ToString(v.VolumeId), Name: tagsOf(v.Tags)["Name"], Zone: aws.ToString(v.AvailabilityZone)}
	for _, a := range v.Attachments {
		if a.State != ec2types.VolumeAttachmentStateDetached {
			found.Instance, found.Attached = aws.ToString(a.InstanceId), aws.ToTime(a.AttachTime)
		}
	}
	return found.ForEtcdTags(tagsOf(v.Tags), kops.EtcdVolumeTagPrefix)
}
