package aws

import (
	"strings"
	"testing"
	"time"

	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// untouchedNode returns a node and its root volume as EC2 launches them from a launch template of kOps.
func untouchedNode() (*node, ec2types.Volume) {
	template := func() *version {
		return &version{profile: "nodes", sgs: []string{"sg-nodes"}, machineType: "m5.large", data: &ec2types.ResponseLaunchTemplateData{
			MetadataOptions: &ec2types.LaunchTemplateInstanceMetadataOptions{HttpPutResponseHopLimit: new(int32(1)), HttpTokens: "required"},
			BlockDeviceMappings: []ec2types.LaunchTemplateBlockDeviceMapping{{
				DeviceName: new("/dev/sda1"), Ebs: &ec2types.LaunchTemplateEbsBlockDevice{VolumeSize: new(int32(128)), VolumeType: "gp3"},
			}},
		}}
	}
	instance := &ec2types.Instance{
		InstanceId: new("i-1"), InstanceType: "m5.large", RootDeviceName: new("/dev/sda1"),
		IamInstanceProfile:  &ec2types.IamInstanceProfile{Arn: new("arn:aws:iam::1:instance-profile/nodes")},
		SecurityGroups:      []ec2types.GroupIdentifier{{GroupId: new("sg-nodes"), GroupName: new("nodes")}},
		MetadataOptions:     &ec2types.InstanceMetadataOptionsResponse{HttpPutResponseHopLimit: new(int32(1)), HttpTokens: "required"},
		BlockDeviceMappings: []ec2types.InstanceBlockDeviceMapping{attachedAt("/dev/sda1", 0)},
	}
	root := ec2types.Volume{VolumeId: new("vol-1"), Size: new(int32(128)), VolumeType: "gp3", Iops: new(int32(3000)), Throughput: new(int32(125))}

	return &node{Instance: instance, group: &group{scaling: &asgtypes.AutoScalingGroup{}}, launched: template(), next: template()}, root
}

func attachedAt(device string, afterLaunch time.Duration) ec2types.InstanceBlockDeviceMapping {
	at := time.Unix(1e9, 0).Add(afterLaunch)
	return ec2types.InstanceBlockDeviceMapping{DeviceName: &device, Ebs: &ec2types.EbsInstanceBlockDevice{AttachTime: &at, DeleteOnTermination: new(true)}}
}

func TestOnlyWhatNoLaunchTemplateExplainsIsASetting(t *testing.T) {
	type volume = ec2types.Volume
	for name, tt := range map[string]struct {
		change func(n *node, root *volume)
		want   string
	}{
		"untouched": {func(*node, *volume) {}, ""},
		"an older launch template version": {func(n *node, _ *volume) {
			n.next.sgs, n.next.profile, n.next.machineType = nil, "other", "m6i.large"
			n.next.data.MetadataOptions.HttpTokens, n.next.data.BlockDeviceMappings[0].Ebs.VolumeSize = "optional", new(int32(64))
		}, ""},
		"a version that is gone": {
			func(n *node, _ *volume) { n.launched, n.next.sgs = nil, nil },
			"security group nodes (sg-nodes)it may come from a launch template version that no longer exists",
		},
		"a change that the next version has too": {func(n *node, _ *volume) { n.InstanceType, n.next.machineType = "c5.large", "c5.large" }, ""},
		"a mixed instances policy":               {func(n *node, _ *volume) { n.InstanceType, n.group.Mixed = "c5.large", true }, ""},
		"an instance of Karpenter":               {func(n *node, root *volume) { n.launched, n.next, root.Size = nil, nil, new(int32(300)) }, ""},
		"the account's default for tags":         {func(n *node, _ *volume) { n.MetadataOptions.InstanceMetadataTags = "enabled" }, ""},
		"a volume of the AMI": {func(n *node, _ *volume) {
			n.BlockDeviceMappings = append(n.BlockDeviceMappings, attachedAt("/dev/sdb", 0))
		}, ""},

		"a later volume": {func(n *node, _ *volume) {
			n.BlockDeviceMappings = append(n.BlockDeviceMappings, attachedAt("/dev/sdb", time.Hour))
		}, "volume vol-1 at /dev/sdb, which is deleted with its instance"},
		"another profile":   {func(n *node, _ *volume) { n.IamInstanceProfile.Arn = new("arn:aws:iam::1:instance-profile/shop") }, "instance profile shop"},
		"IMDSv1":            {func(n *node, _ *volume) { n.MetadataOptions.HttpTokens = "optional" }, "IMDSv2 optional"},
		"more hops":         {func(n *node, _ *volume) { n.MetadataOptions.HttpPutResponseHopLimit = new(int32(2)) }, "metadata hop limit 2"},
		"monitoring":        {func(n *node, _ *volume) { n.Monitoring = &ec2types.Monitoring{State: "enabled"} }, "detailed monitoring"},
		"a placement group": {func(n *node, _ *volume) { n.Placement = &ec2types.Placement{GroupName: new("near")} }, "placement group near"},
		"a larger volume":   {func(_ *node, root *volume) { root.Size = new(int32(300)) }, "root volume with 300 GiB"},
		"a faster volume":   {func(_ *node, root *volume) { root.Iops = new(int32(6000)) }, "root volume with 6000 IOPS"},
		"another type":      {func(_ *node, root *volume) { root.VolumeType = "gp2" }, "root volume of the type gp2"},
	} {
		n, root := untouchedNode()
		tt.change(n, &root)

		s := &settingSearch{nodes: []*node{n}}
		s.findAttributes()
		for _, mapping := range n.BlockDeviceMappings {
			s.addVolume(n, mapping, root)
		}

		var got []string
		for _, setting := range s.found {
			got = append(got, setting.Text+setting.Doubt)
		}
		if strings.Join(got, "; ") != tt.want {
			t.Errorf("%s: found %q; want %q", name, got, tt.want)
		}
	}
}
