package aws

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// findAttributes compares each instance with its launch template. An attribute counts only if neither the version that the instance was
// launched from nor the next one has it. Karpenter decides the attributes of its instances itself.
func (s *settingSearch) findAttributes() {
	protected := s.protectedFromScaleIn()
	withMetadataTags := 0
	for _, n := range s.nodes {
		if hasMetadataTags(n) {
			withMetadataTags++
		}
	}

	for _, n := range s.nodes {
		if n.SourceDestCheck != nil && !*n.SourceDestCheck {
			s.add(n, cloud.InstanceSetting{Kind: cloud.SettingSourceCheck, Text: "source/destination check off"})
		}
		if protected[n.id()] {
			s.add(n, cloud.InstanceSetting{Kind: cloud.SettingScaleIn, Value: "true", Text: "protection from scale-in"})
		}
		if n.next == nil {
			continue
		}

		s.compareSecurityGroups(n)
		s.compareProfile(n)
		s.compareMachineType(n)
		s.compareMetadataOptions(n)
		s.compareMonitoring(n)
		s.compareTags(n)

		// An account can make tags in the metadata its default, and kOps's launch templates leave that open.
		s.compareOptions(n, withMetadataTags < len(s.nodes))
	}
}

// protectedFromScaleIn returns the IDs of the protected instances whose groups do not protect new ones.
func (s *settingSearch) protectedFromScaleIn() map[string]bool {
	protected, isRead := map[string]bool{}, map[*group]bool{}
	for _, n := range s.nodes {
		g := n.group
		if isRead[g] || g.scaling == nil || aws.ToBool(g.scaling.NewInstancesProtectedFromScaleIn) {
			continue
		}

		isRead[g] = true
		for _, i := range g.scaling.Instances {
			protected[aws.ToString(i.InstanceId)] = aws.ToBool(i.ProtectedFromScaleIn)
		}
	}

	return protected
}

// isInTemplate reports whether one of the launch template versions that explain what a node has meets a condition.
func (n *node) isInTemplate(has func(*version) bool) bool {
	return slices.ContainsFunc(n.versions(), has)
}

func (s *settingSearch) compareSecurityGroups(n *node) {
	for _, group := range n.SecurityGroups {
		id := aws.ToString(group.GroupId)
		if n.isInTemplate(func(v *version) bool { return slices.Contains(v.sgs, id) }) || n.isOnlyOnOtherInterface(id) {
			continue
		}

		text := fmt.Sprintf("security group %s (%s)", aws.ToString(group.GroupName), id)
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingSecurityGroup, Value: id, Text: text})
	}
}

// isOnlyOnOtherInterface reports whether a security group belongs to a further network interface, such as one for pods.
func (n *node) isOnlyOnOtherInterface(id string) bool {
	isOnOther := false
	for _, eni := range n.NetworkInterfaces {
		has := slices.ContainsFunc(eni.Groups, func(g ec2types.GroupIdentifier) bool { return aws.ToString(g.GroupId) == id })
		if has && isPrimary(eni) {
			return false
		}
		isOnOther = isOnOther || has
	}

	return isOnOther
}

func (s *settingSearch) compareProfile(n *node) {
	if n.IamInstanceProfile == nil {
		return
	}

	arn := aws.ToString(n.IamInstanceProfile.Arn)
	name := profileName(arn)
	if !n.isInTemplate(func(v *version) bool { return v.profile == name }) {
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingProfile, Value: arn, Text: "instance profile " + name})
	}
}

// compareMachineType leaves out the types that a mixed instances policy may have chosen, also an earlier one. Nobody can change the type of a
// Spot Instance (EC2 User Guide, "Amazon EC2 instance type changes").
func (s *settingSearch) compareMachineType(n *node) {
	isOfFleet := tagsOf(n.Tags)["aws:ec2:fleet-id"] != ""
	if n.group.Mixed || isOfFleet || n.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot {
		return
	}

	machineType := string(n.InstanceType)
	if !n.isInTemplate(func(v *version) bool { return v.machineType == machineType || v.machineType == "" }) {
		text := fmt.Sprintf("instance type %s instead of %s", machineType, n.next.machineType)
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingMachineType, Value: machineType, Text: text})
	}
}

// compareMetadataOptions finds the options that decide who gets the credentials of the instance profile. An option that a launch template
// leaves open comes from the account or the AMI.
func (s *settingSearch) compareMetadataOptions(n *node) {
	if n.MetadataOptions == nil {
		return
	}

	hops, tokens := aws.ToInt32(n.MetadataOptions.HttpPutResponseHopLimit), string(n.MetadataOptions.HttpTokens)
	hasMoreHops, hasOtherTokens := true, tokens != "" && n.IamInstanceProfile != nil
	for _, v := range n.versions() {
		options := v.data.MetadataOptions
		if options == nil {
			return
		}

		hasMoreHops = hasMoreHops && options.HttpPutResponseHopLimit != nil && hops > *options.HttpPutResponseHopLimit
		hasOtherTokens = hasOtherTokens && options.HttpTokens != "" && tokens != string(options.HttpTokens)
	}

	if hasMoreHops {
		value := strconv.Itoa(int(hops))
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingHopLimit, Value: value, Text: "metadata hop limit " + value})
	}
	if hasOtherTokens {
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingTokens, Value: tokens, Text: "IMDSv2 " + tokens})
	}
}

func (s *settingSearch) compareMonitoring(n *node) {
	isOn := n.Monitoring != nil && n.Monitoring.State == ec2types.MonitoringStateEnabled
	turnsOn := func(v *version) bool { return v.data.Monitoring != nil && aws.ToBool(v.data.Monitoring.Enabled) }
	if isOn && !n.isInTemplate(turnsOn) {
		s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingMonitoring, Value: "true", Text: "detailed monitoring"})
	}
}

// programTags begin the keys of the tags that AWS, kOps, Kubernetes's controllers and Systems Manager's Quick Setup write.
var programTags = []string{
	"aws:", "kops.k8s.io/", "k8s.io/", "kubernetes.io/", "karpenter.", "node.k8s.amazonaws.com/", "cluster.k8s.amazonaws.com/",
	"aws-node-termination-handler/", "muster.dev/", "QSConfig",
}

// compareTags does not compare the tag Name, which labels an instance in the console, and which kOps reserves.
func (s *settingSearch) compareTags(n *node) {
	for key, value := range tagsOf(n.Tags) {
		ofGroup, groupHasKey := n.group.Tags[key]
		if key == tagName || hasAnyPrefix(key, programTags) || groupHasKey && ofGroup == value {
			continue
		}

		if !n.isInTemplate(func(v *version) bool { return v.givesTag(key, value) }) {
			s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingTag, Key: key, Value: value, Text: "tag " + key})
		}
	}
}

func (v *version) givesTag(key, value string) bool {
	for _, specification := range v.data.TagSpecifications {
		if specification.ResourceType == ec2types.ResourceTypeInstance {
			given, hasKey := tagsOf(specification.Tags)[key]
			return hasKey && given == value
		}
	}

	return false
}

func hasMetadataTags(n *node) bool {
	return n.MetadataOptions != nil && n.MetadataOptions.InstanceMetadataTags == ec2types.InstanceMetadataTagsStateEnabled
}

// compareOptions finds the attributes for which kOps has no field. A launch template that has one is reported by itself.
func (s *settingSearch) compareOptions(n *node, comparesMetadataTags bool) {
	add := func(text string, isIn func(*ec2types.ResponseLaunchTemplateData) bool) {
		if !n.isInTemplate(func(v *version) bool { return isIn(v.data) }) {
			s.addDifference(n, cloud.InstanceSetting{Kind: cloud.SettingOption, Value: text, Text: text})
		}
	}

	if comparesMetadataTags && hasMetadataTags(n) {
		add("tags in the instance metadata", func(d *ec2types.ResponseLaunchTemplateData) bool {
			return d.MetadataOptions != nil && d.MetadataOptions.InstanceMetadataTags == ec2types.LaunchTemplateInstanceMetadataTagsStateEnabled
		})
	}

	if n.Placement != nil && aws.ToString(n.Placement.GroupName) != "" && aws.ToString(n.group.scaling.PlacementGroup) == "" {
		add("placement group "+*n.Placement.GroupName, func(d *ec2types.ResponseLaunchTemplateData) bool {
			return d.Placement != nil && (d.Placement.GroupName != nil || d.Placement.GroupId != nil)
		})
	}

	groupReserves := n.group.scaling.CapacityReservationSpecification != nil && n.group.scaling.CapacityReservationSpecification.CapacityReservationTarget != nil
	if reserved := n.CapacityReservationSpecification; reserved != nil && reserved.CapacityReservationTarget != nil && !groupReserves {
		add("a targeted Capacity Reservation", func(d *ec2types.ResponseLaunchTemplateData) bool { return d.CapacityReservationSpecification != nil })
	}

	if n.MaintenanceOptions != nil && n.MaintenanceOptions.AutoRecovery == ec2types.InstanceAutoRecoveryStateDisabled {
		add("automatic recovery off", func(d *ec2types.ResponseLaunchTemplateData) bool { return d.MaintenanceOptions != nil })
	}

	if options := n.NetworkPerformanceOptions; options != nil && options.BandwidthWeighting != "" && options.BandwidthWeighting != ec2types.InstanceBandwidthWeightingDefault {
		add("bandwidth weighting "+string(options.BandwidthWeighting), func(d *ec2types.ResponseLaunchTemplateData) bool { return d.NetworkPerformanceOptions != nil })
	}
}
