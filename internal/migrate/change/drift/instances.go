package drift

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// OfInstanceLoss returns the change by which instances take some settings with them. No preview lists it.
func OfInstanceLoss(l audit.InstanceLoss) Change {
	// The instances are no part of the change's checksum: an answer still holds when the group has grown.
	var values []string
	for _, s := range l.Settings {
		values = append(values, s.Text+"="+s.Value)
	}
	slices.Sort(values)

	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(values), "\n"))) // a value may be a secret
	field := preview.Field{Name: string(l.Kind), Old: hex.EncodeToString(sum[:])}
	resource := preview.Resource{Action: preview.Modify, Type: string(l.Kind), Name: l.Name(), Fields: []preview.Field{field}}

	return Change{Resource: resource, Field: field, Effect: Removes, Text: "lose it with the instances", InstanceLoss: &l}
}

// settingFields are the fields of kOps's resources that give new instances each kind of setting.
var settingFields = map[string][]cloud.SettingKind{
	"AutoscalingGroup.LoadBalancers":      {cloud.SettingLoadBalancer},
	"AutoscalingGroup.TargetGroups":       {cloud.SettingLoadBalancer},
	"AutoscalingGroup.InstanceProtection": {cloud.SettingScaleIn},
	"AutoscalingGroup.Tags":               {cloud.SettingTag},

	"LaunchTemplate.Tags":                    {cloud.SettingTag},
	"LaunchTemplate.SecurityGroups":          {cloud.SettingSecurityGroup},
	"LaunchTemplate.IAMInstanceProfile":      {cloud.SettingProfile},
	"LaunchTemplate.InstanceType":            {cloud.SettingMachineType},
	"LaunchTemplate.HTTPPutResponseHopLimit": {cloud.SettingHopLimit},
	"LaunchTemplate.HTTPTokens":              {cloud.SettingTokens},
	"LaunchTemplate.InstanceMonitoring":      {cloud.SettingMonitoring},
	"LaunchTemplate.RootVolumeSize":          {cloud.SettingVolumeSize},
	"LaunchTemplate.RootVolumeType":          {cloud.SettingVolumeType},
	"LaunchTemplate.RootVolumeIops":          {cloud.SettingVolumeIOPS},
	"LaunchTemplate.RootVolumeThroughput":    {cloud.SettingVolumeThroughput},
}

// KeepsInstanceSettings reports whether a change only gives the new instances of a group what its running ones have. kept are the settings
// of instances that the spec holds.
func (c Cluster) KeepsInstanceSettings(change Change, kept []cloud.InstanceSetting) bool {
	g, ofGroup := c.groupOf(change.Resource)
	lost, gained := change.Field.Diff()
	kinds := settingFields[change.Resource.Type+"."+change.Field.Name]
	if !ofGroup || len(gained) == 0 || change.Field.Unreadable {
		return false
	}

	if change.Field.Name == "BlockDeviceMappings" {
		return keepsVolumes(g.Name, lost, gained, kept)
	}

	values := map[string]bool{}
	for _, s := range kept {
		if s.Group == g.Name && slices.Contains(kinds, s.Kind) {
			values[asKopsPrints(s)] = true
		}
	}
	for _, item := range gained {
		if !values[item.Value] && !values[item.Name] {
			return false
		}
	}

	// A list or a map must lose nothing, except the earlier value of a tag.
	isCollection := change.Field.IsMap() || strings.HasPrefix(change.Field.Old, "[")
	for _, item := range lost {
		key, _, _ := strings.Cut(item.Value, ": ")
		isReplaced := slices.ContainsFunc(gained, func(i preview.Item) bool { return strings.HasPrefix(i.Value, key+": ") })
		if isCollection && !isReplaced {
			return false
		}
	}

	return true
}

// volumeKeys are the keys at which kOps prints each kind of setting of a volume in spec.volumes.
var volumeKeys = map[cloud.SettingKind]string{
	cloud.SettingVolumeSize: "EbsVolumeSize", cloud.SettingVolumeType: "EbsVolumeType",
	cloud.SettingVolumeIOPS: "EbsVolumeIops", cloud.SettingVolumeThroughput: "EbsVolumeThroughput",
}

// keepsVolumes reports whether the volumes of a launch template, each of which kOps prints as JSON, differ only in kept settings.
func keepsVolumes(group string, lost, gained []preview.Item, kept []cloud.InstanceSetting) bool {
	isKept := map[[3]string]bool{}
	for _, s := range kept {
		if s.Group == group {
			isKept[[3]string{s.Key, volumeKeys[s.Kind], s.Value}] = true
		}
	}

	if len(lost) != len(gained) {
		return false
	}

	for i := range gained { // both are sorted, and begin with the device
		var before, after map[string]any
		if json.Unmarshal([]byte(lost[i].Value), &before) != nil || json.Unmarshal([]byte(gained[i].Value), &after) != nil {
			return false
		}

		for key, value := range after {
			text := fmt.Sprint(value)
			if text != fmt.Sprint(before[key]) && !isKept[[3]string{fmt.Sprint(after["DeviceName"]), key, text}] {
				return false
			}
		}
	}

	return true
}

// asKopsPrints returns the value of a setting as an item of a preview.
func asKopsPrints(s cloud.InstanceSetting) string {
	switch s.Kind {
	case cloud.SettingTag:
		return s.Key + ": " + s.Value
	case cloud.SettingProfile:
		return s.Value[strings.LastIndex(s.Value, "/")+1:]
	}

	return s.Value
}
