package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/shell"
)

// An Edit is a run of kops edit. Its paths are those of kOps's internal API, which differ from a manifest's.
type Edit struct {
	group string // empty for the cluster's spec
	// unset is applied first. Each of set is PATH=VALUE, and appends if the field is a list.
	unset string
	set   []string
}

// EditFor returns the edit of the spec that may keep an update from making a change of the preview p; false if Muster knows none. Only
// kOps can tell whether it does.
func (c Cluster) EditFor(change Change, p preview.Result) (_ Edit, ok bool) {
	if change.NodeSetting != nil {
		return editForNodes(*change.NodeSetting)
	}
	if loss := change.InstanceLoss; loss != nil {
		return Edit{group: loss.Group, set: loss.Assignments}, len(loss.Assignments) > 0
	}
	if change.OfMigration {
		return c.withoutGroupsOfBalancer(), len(c.groupsOfBalancerIn(change)) > 0
	}
	e, ok := (judge{c, p}).todaysState(change)
	return e, ok && !e.hasSecret()
}

func setList(group, path string, items []string) Edit {
	return Edit{group: group, unset: path, set: lists.Map(items, func(item string) string { return path + "=" + item })}
}

// hasSecret looks only at the values, since a path such as httpTokens looks like the name of a secret.
func (e Edit) hasSecret() bool {
	return slices.ContainsFunc(e.set, func(assignment string) bool {
		_, value, _ := strings.Cut(assignment, "=")
		return redact.HasSecret(value)
	})
}

// Sets reports whether the edit writes a value.
func (e Edit) Sets(value preview.Item) bool {
	return slices.ContainsFunc(e.set, func(assignment string) bool { return strings.HasSuffix(assignment, "="+value.Value) })
}

// Args returns the arguments of kops, without those that name the cluster.
func (e Edit) Args() []string { return slices.Concat(e.verb(), e.flags()) }

// Command returns the edit as the operator types it.
func (e Edit) Command(t shell.Target) shell.Line { return t.Kops("%s", e.verb()).Add("%s", e.flags()) }

func (e Edit) verb() []string {
	if e.group == "" {
		return []string{"edit", "cluster"}
	}
	return []string{"edit", "instancegroup", e.group}
}

func (e Edit) flags() (flags []string) {
	if e.unset != "" {
		flags = append(flags, "--unset", e.unset)
	}

	return append(flags, kops.SetFlags(e.set)...)
}

// The fields of the spec from which kOps takes those of its resources (v1.36.2:pkg/model/awsmodel, and pkg/model/master_volumes.go).
var (
	groupPaths = map[string]string{
		"AutoscalingGroup.MinSize": "minSize", "AutoscalingGroup.MaxSize": "maxSize", "AutoscalingGroup.CapacityRebalance": "capacityRebalance",
		"AutoscalingGroup.InstanceProtection": "instanceProtection", "AutoscalingGroup.SuspendProcesses": "suspendProcesses",
		"AutoscalingGroup.MaxInstanceLifetime": "maxInstanceLifetime", "AutoscalingGroup.MixedInstanceOverrides": "mixedInstancesPolicy.instances",
		"AutoscalingGroup.MixedOnDemandBase": "mixedInstancesPolicy.onDemandBase", "AutoscalingGroup.MixedOnDemandAboveBase": "mixedInstancesPolicy.onDemandAboveBase",

		"WarmPool.MinSize": "warmPool.minSize", "WarmPool.MaxSize": "warmPool.maxSize",

		"LaunchTemplate.ImageID": "image", "LaunchTemplate.InstanceType": "machineType", "LaunchTemplate.SpotPrice": "maxPrice",
		"LaunchTemplate.Tenancy": "tenancy", "LaunchTemplate.CPUCredits": "cpuCredits", "LaunchTemplate.AssociatePublicIP": "associatePublicIP",
		"LaunchTemplate.InstanceMonitoring": "detailedInstanceMonitoring", "LaunchTemplate.HTTPTokens": "instanceMetadata.httpTokens",
		"LaunchTemplate.HTTPPutResponseHopLimit": "instanceMetadata.httpPutResponseHopLimit", "LaunchTemplate.RootVolumeSize": "rootVolume.size",
		"LaunchTemplate.RootVolumeType": "rootVolume.type", "LaunchTemplate.RootVolumeIops": "rootVolume.iops",
		"LaunchTemplate.RootVolumeThroughput": "rootVolume.throughput", "LaunchTemplate.RootVolumeEncryption": "rootVolume.encryption",
		"LaunchTemplate.RootVolumeKmsKey": "rootVolume.encryptionKey", "LaunchTemplate.RootVolumeOptimization": "rootVolume.optimization",
	}
	clusterPaths = map[string]string{
		"LaunchTemplate.SSHKey": "sshKeyName", "IAMRole.PermissionsBoundary": "iam.permissionsBoundary",
		"NetworkLoadBalancer.CrossZoneLoadBalancing": "api.loadBalancer.crossZoneLoadBalancing",
	}
	volumePaths = map[string]string{
		"EBSVolume.SizeGB": "volumeSize", "EBSVolume.VolumeType": "volumeType", "EBSVolume.VolumeIops": "volumeIOPS", "EBSVolume.VolumeThroughput": "volumeThroughput",
	}
)

// todaysState returns the edit that gives the spec the value which a change would overwrite.
func (j judge) todaysState(c Change) (_ Edit, ok bool) {
	r, f := c.Resource, c.Field
	g, ofGroup := j.groupOf(r)
	lost, _ := f.Diff()
	appendEach := func(group, path string) Edit {
		return Edit{group: group, set: lists.Map(lost, func(i preview.Item) string { return path + "=" + i.Value })}
	}

	field := r.Type + "." + f.Name
	switch {
	case c.AddonEdit != nil:
		return j.editForAddon(*c.AddonEdit)
	case f.Unreadable:
	case r.Type == ruleTask:
		return j.todaysAccess(r)
	case field == "IAMRolePolicy.ExternalPolicies":
		role, isOfGroups := strings.CutSuffix(r.Name, "-policyoverride")
		policies := strings.Join(displayedItems(f.Old), ",")
		return Edit{set: []string{"spec.externalPolicies=" + strings.Replace(role, "master", "control-plane", 1) + "=" + policies}}, isOfGroups && policies != ""
	case r.Type == kops.IAMRolePolicyTask:
		return j.todaysStatements(r)
	case len(lost) == 0 || f.Text != nil:
	case f.IsMap() && slices.ContainsFunc(lost, hasSecretValue):
	case ofGroup && f.Name == "Tags":
		return Edit{group: g.Name, set: lists.Map(lost, func(tag preview.Item) string { return "spec.cloudLabels=" + asAssignment(tag, g.Tags) })}, true
	case ofGroup && f.Name == "SecurityGroups":
		return appendEach(g.Name, "spec.additionalSecurityGroups"), true
	case ofGroup && f.Name == "LoadBalancers":
		return j.withExternalBalancers(g.Name, lost), true
	case slices.Contains(balancerTasks, r.Type) && f.Name == "SecurityGroups" && strings.HasPrefix(r.Name, "api."):
		return appendEach("", additionalGroupsPath), true
	case ofGroup && groupPaths[field] != "":
		return setField(g.Name, "spec."+groupPaths[field], f), true
	case clusterPaths[field] != "":
		return setField("", "spec."+clusterPaths[field], f), true
	case volumePaths[field] != "":
		member := j.etcdMemberOf(r)
		return setField("", member+"."+volumePaths[field], f), member != ""
	}

	return Edit{}, false
}

// asAssignment returns a tag as KEY=VALUE. Only the tags as the cloud has them tell where a key with a colon ends.
func asAssignment(tag preview.Item, today map[string]string) string {
	for key, value := range today {
		if tag.Value == key+": "+value {
			return key + "=" + value
		}
	}
	return strings.Replace(tag.Value, ": ", "=", 1)
}

// withExternalBalancers returns the edit that keeps some Classic Load Balancers attached to an instance group.
func (c Cluster) withExternalBalancers(group string, balancers []preview.Item) Edit {
	g, _ := lists.Find(c.Spec.Groups, func(g kops.InstanceGroup) bool { return g.Name == group })
	return Edit{group: group, set: kops.AppendExternalLoadBalancers(g.Spec, lists.Map(balancers, preview.Item.String))}
}

// setField returns the edit that sets a path to the old value of a field.
func setField(group, path string, f preview.Field) Edit {
	switch {
	case strings.HasPrefix(f.Old, "["):
		return setList(group, path, displayedItems(f.Old))
	case f.Name == "MaxInstanceLifetime":
		return Edit{group: group, set: []string{path + "=" + f.Old + "s"}}
	}
	return Edit{group: group, set: []string{path + "=" + displayedItems(f.Old)[0]}}
}

// etcdMemberOf returns the path of the etcd member that has a volume; empty if none has.
func (c Cluster) etcdMemberOf(volume preview.Resource) string {
	for i, etcd := range c.Spec.Cluster.At("etcdClusters").Items() {
		for k, member := range etcd.At("etcdMembers").Items() {
			if volume.Name == member.At("name").Text()+".etcd-"+etcd.At("name").Text()+"."+c.Name {
				return fmt.Sprintf("spec.etcdClusters[%d].etcdMembers[%d]", i, k)
			}
		}
	}
	return ""
}
