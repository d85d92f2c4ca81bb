package audit

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// This file says where the spec of an instance group holds each setting of an instance, and what to do about those that it cannot hold.

// A specField is a field with one value. A manifest has it at other keys than kops edit, whose paths are those of kOps's internal API.
type specField struct {
	manifest []string
	path     string
	// ofVolume is its key in an item of spec.volumes.
	ofVolume string
}

var specFields = map[cloud.SettingKind]specField{
	cloud.SettingProfile:     {manifest: []string{"iam", "profile"}, path: "iam.profile"},
	cloud.SettingMachineType: {manifest: []string{"machineType"}, path: "machineType"},
	cloud.SettingHopLimit:    {manifest: []string{"instanceMetadata", "httpPutResponseHopLimit"}, path: "instanceMetadata.httpPutResponseHopLimit"},
	cloud.SettingTokens:      {manifest: []string{"instanceMetadata", "httpTokens"}, path: "instanceMetadata.httpTokens"},
	cloud.SettingMonitoring:  {manifest: []string{"detailedInstanceMonitoring"}, path: "detailedInstanceMonitoring"},
	cloud.SettingScaleIn:     {manifest: []string{"instanceProtection"}, path: "instanceProtection"},

	cloud.SettingVolumeSize:       {manifest: []string{"rootVolumeSize"}, path: "rootVolume.size", ofVolume: "size"},
	cloud.SettingVolumeType:       {manifest: []string{"rootVolumeType"}, path: "rootVolume.type", ofVolume: "type"},
	cloud.SettingVolumeIOPS:       {manifest: []string{"rootVolumeIops"}, path: "rootVolume.iops", ofVolume: "iops"},
	cloud.SettingVolumeThroughput: {manifest: []string{"rootVolumeThroughput"}, path: "rootVolume.throughput", ofVolume: "throughput"},
}

// obstacles say what to do about the kinds for which kOps has no field.
var obstacles = map[cloud.SettingKind]string{
	cloud.SettingTarget:      "use a target group of instances, on its own port, in spec.externalLoadBalancers, or a TargetGroupBinding",
	cloud.SettingElasticIP:   "put the Elastic IP on a load balancer or a NAT gateway, or move it to a new node yourself",
	cloud.SettingInterface:   "attach the network interface to a new node yourself, once its old node is gone",
	cloud.SettingAddress:     "assign the secondary address to a new node yourself",
	cloud.SettingVolume:      "give the volume to its pods as a PersistentVolume, or copy its data and detach it",
	cloud.SettingRoute:       "point the route at something that outlives the nodes, or at a new node yourself",
	cloud.SettingRecord:      "point the DNS record at a load balancer, or have external-dns manage it",
	cloud.SettingSourceCheck: "have a hook in the spec turn the source/destination check off on each new node",
	cloud.SettingOption:      "set the option on the new instances yourself, since kOps has no field for it",
}

// fieldFor returns the field of a group's spec that holds a setting, and its path for kops edit. The path is empty if there is no such field.
func fieldFor(spec kops.Field, s cloud.InstanceSetting) (_ kops.Field, path string) {
	field, hasField := specFields[s.Kind]
	if !hasField {
		return kops.Field{}, ""
	}
	if s.Key == "" {
		return spec.At(field.manifest...), "spec." + field.path
	}

	for i, volume := range spec.At("volumes").Items() {
		if volume.At("device").Text() == s.Key {
			return volume.At(field.ofVolume), fmt.Sprintf("spec.volumes[%d].%s", i, field.ofVolume)
		}
	}

	return kops.Field{}, ""
}

// specHolds reports whether the spec of a group gives a setting to new instances.
func specHolds(spec kops.Field, s cloud.InstanceSetting) bool {
	switch s.Kind {
	case cloud.SettingLoadBalancer:
		return slices.ContainsFunc(spec.At("externalLoadBalancers").Items(), func(lb kops.Field) bool {
			return lb.At("targetGroupArn").Text() == s.Value || lb.At("loadBalancerName").Text() == s.Value
		})
	case cloud.SettingSecurityGroup:
		groups := append(spec.At("additionalSecurityGroups").Items(), spec.At("securityGroupOverride"))
		return slices.ContainsFunc(groups, func(id kops.Field) bool { return id.Text() == s.Value })
	case cloud.SettingTag:
		label := spec.At("cloudLabels", s.Key)
		return label.IsSet() && label.Text() == s.Value
	}

	field, _ := fieldFor(spec, s)

	return field.IsSet() && covers(field.Text(), s.Value)
}

// covers reports whether a value is another, or a larger number.
func covers(value, other string) bool {
	number, err := strconv.Atoi(value)
	otherNumber, otherErr := strconv.Atoi(other)

	return value == other || err == nil && otherErr == nil && number > otherNumber
}

// howToKeep returns the assignments that put the settings of a loss into the spec of their group, or else what to do.
func howToKeep(l InstanceLoss, spec kops.Field, isOfKarpenter bool) (assignments []string, obstacle string) {
	const split = "give these nodes instance groups of their own, since their values differ"

	switch {
	case obstacles[l.Kind] != "":
		return nil, obstacles[l.Kind]
	case isOfKarpenter:
		return nil, "use a TargetGroupBinding, since Karpenter registers its nodes with no load balancer"
	case l.Kind == cloud.SettingLoadBalancer:
		return kops.AppendExternalLoadBalancers(spec, distinctValues(l.Settings, "")), ""
	case l.Kind == cloud.SettingSecurityGroup:
		return distinctValues(l.Settings, "spec.additionalSecurityGroups="), ""
	case l.Kind == cloud.SettingTag && l.Key != "" && len(distinctValues(l.Settings, "")) > 1:
		return nil, split
	case l.Kind == cloud.SettingTag && l.Key != "":
		return nil, "put the tag into spec.cloudLabels yourself, since its value may be a secret"
	}

	values := map[string]string{}
	for _, s := range l.Settings {
		_, path := fieldFor(spec, s)
		if s.Kind == cloud.SettingTag {
			path = "spec.cloudLabels=" + s.Key
		}

		chosen, isChosen := values[path]
		switch {
		case path == "":
			return nil, "put the volume into spec.volumes"
		case !isChosen || covers(s.Value, chosen):
			values[path] = s.Value
		case !covers(chosen, s.Value):
			return nil, split
		}
	}

	for path, value := range values {
		assignments = append(assignments, path+"="+value)
	}
	slices.Sort(assignments)

	return assignments, ""
}

// distinctValues returns the values of some settings, sorted, each once and after a prefix.
func distinctValues(settings []cloud.InstanceSetting, prefix string) []string {
	values := map[string]bool{}
	for _, s := range settings {
		values[prefix+s.Value] = true
	}

	return slices.Sorted(maps.Keys(values))
}
