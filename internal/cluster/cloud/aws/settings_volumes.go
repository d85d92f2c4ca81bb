package aws

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// volumeControllerTags begin the keys of the tags of the volumes that the EBS CSI driver, the in-tree plugin and etcd-manager attach.
var volumeControllerTags = []string{"ebs.csi.aws.com/", "CSIVolumeName", "kubernetes.io/created-for/", kops.EtcdVolumeTagPrefix}

// maxFilterValues is how many values EC2 accepts in a filter.
const maxFilterValues = 200

// What every volume of the type gp3 has (EBS User Guide, "General Purpose SSD volumes").
const (
	gp3IOPS       = 3000
	gp3Throughput = 125
)

// findVolumes finds the volumes that were attached to an instance, and those of its launch template that were modified.
func (s *settingSearch) findVolumes(ctx context.Context) error {
	volumes, err := s.attachedVolumes(ctx)
	if err != nil {
		return err
	}

	for _, n := range s.nodes {
		for _, mapping := range n.BlockDeviceMappings {
			if mapping.Ebs == nil || mapping.Ebs.Status == ec2types.AttachmentStatusDetaching {
				continue
			}

			volume, exists := volumes[aws.ToString(mapping.Ebs.VolumeId)]
			if exists && !hasAnyTag(tagsOf(volume.Tags), volumeControllerTags) {
				s.addVolume(n, mapping, volume)
			}
		}
	}

	return nil
}

// attachedVolumes returns the volumes of the nodes by their IDs. If a filter cannot name all nodes, it returns those of other instances too.
func (s *settingSearch) attachedVolumes(ctx context.Context) (map[string]ec2types.Volume, error) {
	in := &ec2.DescribeVolumesInput{Filters: []ec2types.Filter{filter("status", "in-use")}}
	if len(s.nodes) <= maxFilterValues {
		in.Filters = []ec2types.Filter{filter("attachment.instance-id", lists.Map(s.nodes, (*node).id)...)}
	}

	volumes := map[string]ec2types.Volume{}
	for {
		out, err := call(ctx, &s.recorder, describeVolumes, s.cluster, s.ec2.DescribeVolumes, in)
		if err != nil {
			return nil, err
		}

		for _, volume := range out.Volumes {
			volumes[aws.ToString(volume.VolumeId)] = volume
		}

		in.NextToken = out.NextToken
		if aws.ToString(in.NextToken) == "" {
			return volumes, nil
		}
	}
}

func (s *settingSearch) addVolume(n *node, mapping ec2types.InstanceBlockDeviceMapping, volume ec2types.Volume) {
	device := aws.ToString(mapping.DeviceName)
	isRoot := device == aws.ToString(n.RootDeviceName)

	var given []*ec2types.LaunchTemplateEbsBlockDevice
	for _, v := range n.versions() {
		if disk := v.volumeAt(device); disk != nil {
			given = append(given, disk)
		}
	}

	switch {
	case len(given) > 0 && isRoot:
		s.compareVolume(n, "", volume, given)
	case len(given) > 0:
		s.compareVolume(n, device, volume, given)
	case !isRoot && !n.cameWithLaunch(mapping, volume):
		id, isDeleted := aws.ToString(volume.VolumeId), aws.ToBool(mapping.Ebs.DeleteOnTermination)
		text := fmt.Sprintf("volume %s at %s", id, device)
		if isDeleted {
			text += ", which is deleted with its instance"
		}
		s.add(n, cloud.InstanceSetting{Kind: cloud.SettingVolume, Value: id, Text: text, IsDeleted: isDeleted})
	}
}

// volumeAt returns the volume that a version, which may be nil, has for a device; nil if it has none.
func (v *version) volumeAt(device string) *ec2types.LaunchTemplateEbsBlockDevice {
	if v == nil {
		return nil
	}

	for _, mapping := range v.data.BlockDeviceMappings {
		if aws.ToString(mapping.DeviceName) == device {
			return mapping.Ebs
		}
	}

	return nil
}

// cameWithLaunch reports whether EC2 has created a volume for the instance, as the AMI or Karpenter asks. Such a volume is attached together
// with the root volume. It gets the tags of the launch, and is deleted with the instance unless the AMI says otherwise.
func (n *node) cameWithLaunch(mapping ec2types.InstanceBlockDeviceMapping, volume ec2types.Volume) bool {
	const slack = time.Minute

	root, hasRoot := lists.Find(n.BlockDeviceMappings, func(m ec2types.InstanceBlockDeviceMapping) bool {
		return m.Ebs != nil && aws.ToString(m.DeviceName) == aws.ToString(n.RootDeviceName)
	})
	isLater := hasRoot && aws.ToTime(mapping.Ebs.AttachTime).Sub(aws.ToTime(root.Ebs.AttachTime)) > slack
	hasTagsOfLaunch := tagsOf(volume.Tags)[tagGroup] == n.group.Name

	return !isLater && (hasTagsOfLaunch || aws.ToBool(mapping.Ebs.DeleteOnTermination))
}

// compareVolume finds what a volume has more than the launch template versions give it. device is empty for the root volume.
func (s *settingSearch) compareVolume(n *node, device string, volume ec2types.Volume, given []*ec2types.LaunchTemplateEbsBlockDevice) {
	name := "root volume"
	if device != "" {
		name = "volume " + device
	}

	var size, iops, throughput int32
	if volume.VolumeType == ec2types.VolumeTypeGp3 {
		iops, throughput = gp3IOPS, gp3Throughput
	}

	hasOtherType := true
	for _, disk := range given {
		size = max(size, aws.ToInt32(disk.VolumeSize))
		iops = max(iops, aws.ToInt32(disk.Iops))
		throughput = max(throughput, aws.ToInt32(disk.Throughput))
		hasOtherType = hasOtherType && disk.VolumeType != "" && disk.VolumeType != volume.VolumeType
	}

	addIfMore := func(kind cloud.SettingKind, has *int32, limit int32, unit string) {
		if aws.ToInt32(has) > limit {
			value := strconv.Itoa(int(*has))
			s.addDifference(n, cloud.InstanceSetting{Kind: kind, Key: device, Value: value, Text: fmt.Sprintf("%s with %s %s", name, value, unit)})
		}
	}

	if size > 0 { // otherwise it is that of the AMI
		addIfMore(cloud.SettingVolumeSize, volume.Size, size, "GiB")
	}
	if volume.VolumeType == ec2types.VolumeTypeGp3 {
		addIfMore(cloud.SettingVolumeThroughput, volume.Throughput, throughput, "MiB/s")
	}

	// The IOPS of the other types follow from the size.
	provisioned := []ec2types.VolumeType{ec2types.VolumeTypeGp3, ec2types.VolumeTypeIo1, ec2types.VolumeTypeIo2}
	if slices.Contains(provisioned, volume.VolumeType) {
		addIfMore(cloud.SettingVolumeIOPS, volume.Iops, iops, "IOPS")
	}

	if hasOtherType {
		value := string(volume.VolumeType)
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingVolumeType, Key: device, Value: value, Text: name + " of the type " + value})
	}
}
