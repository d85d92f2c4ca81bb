package unapplied

import (
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// CompareGroups returns the unapplied edits of instance groups. nodeConfigs are their nodeupconfig.yaml by name. seen is nil if the
// cloud was not observed.
func CompareGroups(groups []kops.InstanceGroup, nodeConfigs map[string][]byte, seen *cloud.Observation) (changes []Change) {
	built := map[string]cloud.Group{}
	if seen != nil {
		for _, g := range seen.Groups {
			built[g.Name] = g
		}
	}
	for _, g := range groups {
		found := comparison{group: g.Name}
		config, configured := nodeConfigs[g.Name]
		inCloud, exists := built[g.Name]
		delete(built, g.Name)
		// Older releases write no node configurations, and none writes one for a bastion.
		if !configured && !exists && len(nodeConfigs) > 0 && (g.Spec.At("role").Text() != "Bastion" || couldListAllGroups(seen)) {
			found.recordChange("", Added, "", "")
		}
		if exists && seen.Cloud == cluster.AWS && inCloud.ID != "" {
			found.compareScalingGroup(g.Spec, inCloud)
		}
		if configured {
			found.compareNodeConfig(g.Spec, config)
		}
		changes = append(changes, found.changes...)
	}
	if seen != nil {
		for _, g := range seen.Groups {
			// Only kOps's own groups count: others may carry the cluster's tag, too.
			if _, left := built[g.Name]; left && g.ID != "" && nodeConfigs[g.Name] != nil {
				changes = append(changes, Change{Group: g.Name, Kind: Removed})
			}
		}
	}
	return changes
}

func couldListAllGroups(seen *cloud.Observation) bool {
	return seen != nil && !slices.ContainsFunc(seen.Gaps, func(g cloud.Gap) bool { return g.What == cloud.GapGroups || g.What == cloud.GapScalingGroups })
}

// compareScalingGroup compares an instance group with its Auto Scaling group and launch template
// (v1.36.2:pkg/model/awsmodel/autoscalinggroup.go). An image name is not compared, since the launch template has an AMI ID.
func (c *comparison) compareScalingGroup(spec kops.Field, built cloud.Group) {
	machineType, _, _ := strings.Cut(spec.At("machineType").Text(), ",")
	image := spec.At("image").Text()
	if !strings.HasPrefix(image, "ami-") {
		image = ""
	}
	for _, f := range []struct{ field, applied, want string }{
		{"spec.image", built.Template.Image, image},
		{"spec.machineType", built.Template.MachineType, machineType},
		{"spec.maxSize", strconv.Itoa(built.Max), spec.At("maxSize").Text()},
		{"spec.minSize", strconv.Itoa(built.Min), spec.At("minSize").Text()},
	} {
		if f.applied != "" && f.want != "" && f.applied != f.want {
			c.recordChange(f.field, Changed, f.applied, f.want)
		}
	}
}

// compareNodeConfig compares the fields of an instance group that kOps merges into its node configuration
// (v1.36.2:upup/pkg/fi/cloudup/populate_instancegroup_spec.go, PopulateInstanceGroupSpec).
func (c *comparison) compareNodeConfig(spec kops.Field, nodeConfig []byte) {
	if !spec.At("kubelet").IsSet() && !spec.At("nodeLabels").IsSet() && !spec.At("taints").IsSet() {
		return
	}
	kubelet := parseObject(nodeConfig).At("KubeletConfig")
	if !kubelet.IsSet() {
		return
	}
	for key, value := range spec.At("kubelet").Entries() {
		if key != "taints" && key != "anonymousAuth" { // kOps merges these with the cluster's
			c.compare("spec.kubelet."+key, value, kubelet.At(key))
		}
	}
	for key, value := range spec.At("nodeLabels").Entries() {
		c.compare("spec.nodeLabels."+key, value, kubelet.At("nodeLabels", key))
	}
	applied := kubelet.At("taints").Items()
	for _, taint := range spec.At("taints").Items() {
		if !slices.ContainsFunc(applied, func(a kops.Field) bool { return a.Text() == taint.Text() }) {
			c.recordChange("spec.taints", Changed, "", "")
			return
		}
	}
}
