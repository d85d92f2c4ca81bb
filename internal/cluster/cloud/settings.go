package cloud

import (
	"context"
	"net/netip"
)

// A SettingKind is a kind of [InstanceSetting]. It begins the subject of a finding, so it never changes.
type SettingKind string

// The kinds of things that can be attached to one instance, or that can lead to it.
const (
	// SettingLoadBalancer is a registration that an Auto Scaling group could make too. Its value is the ARN of a target group, or the name
	// of a Classic Load Balancer.
	SettingLoadBalancer SettingKind = "InstanceLoadBalancer"
	// SettingTarget is a registration with a target group by IP address, or with a port of its own.
	SettingTarget        SettingKind = "InstanceTarget"
	SettingSecurityGroup SettingKind = "InstanceSecurityGroup"
	SettingElasticIP     SettingKind = "InstanceElasticIP"
	SettingInterface     SettingKind = "InstanceInterface"
	// SettingAddress is a secondary address or a prefix of the primary network interface.
	SettingAddress SettingKind = "InstanceAddress"
	SettingVolume  SettingKind = "InstanceVolume"
	// SettingRoute has the destination as its value.
	SettingRoute SettingKind = "InstanceRoute"
	// SettingRecord has the name of a DNS record as its value.
	SettingRecord SettingKind = "InstanceRecord"
)

// The kinds of attributes that can be changed on one instance.
const (
	SettingProfile     SettingKind = "InstanceProfile"
	SettingMachineType SettingKind = "InstanceType"
	SettingTag         SettingKind = "InstanceTag"
	SettingSourceCheck SettingKind = "InstanceSourceCheck"
	SettingHopLimit    SettingKind = "InstanceHopLimit"
	SettingTokens      SettingKind = "InstanceIMDSv2"
	SettingMonitoring  SettingKind = "InstanceMonitoring"
	SettingScaleIn     SettingKind = "InstanceProtection"
	// SettingOption is any attribute for which kOps has no field.
	SettingOption SettingKind = "InstanceOption"

	SettingVolumeSize       SettingKind = "InstanceVolumeSize"
	SettingVolumeType       SettingKind = "InstanceVolumeType"
	SettingVolumeIOPS       SettingKind = "InstanceVolumeIOPS"
	SettingVolumeThroughput SettingKind = "InstanceVolumeThroughput"
)

// An InstanceSetting is something that one instance has, and that a new instance of its group would lack.
type InstanceSetting struct {
	Kind            SettingKind
	Group, Instance string
	// Key is that of a tag, the name of a target group, the address in a DNS record, or the device of a volume other than the root volume.
	Key string
	// Value is the ID of what is attached, or the value of an attribute. That of a tag may be a secret.
	Value string
	// Text names the setting for the operator, such as "target group shop".
	Text string
	// Doubt says why nothing may be lost; usually empty.
	Doubt string
	// MayBeSecret means that Value must not be shown. Package observe sets it.
	MayBeSecret bool
	// IsDeleted means that the cloud deletes a volume with its instance.
	IsDeleted bool
}

// InstanceSettingReader is a [Provider] that can compare instances with the launch templates of their groups.
type InstanceSettingReader interface {
	// InstanceSettings leaves out what the cloud alone shows to be a controller's. Routes to podRanges are such. Its gaps say which kinds
	// were not read. The number of its requests does not depend on that of the instances, apart from pages.
	InstanceSettings(ctx context.Context, podRanges []netip.Prefix) ([]InstanceSetting, []SettingGap)
}

// A SettingGap is a part of the settings of instances that could not be read.
type SettingGap struct {
	What string
	Err  error
}
