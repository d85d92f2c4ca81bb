package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/redact"
	"github.com/muster-dev/muster/internal/shell"
)

// Fix says how to keep today's state, which a change of the preview p would end. t has the kOps that last updated the cluster.
func (c Cluster) Fix(change Change, p preview.Result, t shell.Target) string {
	if e, ok := (judge{c, p}).todaysState(change); ok && !e.hasSecret() {
		return "put today's state into the spec: " + e.command(t).String()
	}
	switch {
	case change.DropsDigests():
		return "run Muster on a machine that reaches the images' registries, with kOps's feature flag ImageDigest on, so that kOps can look up their digests"
	case change.CanBeKept():
		return "put today's state into the spec, or have every update leave such resources alone with --lifecycle-overrides " +
			kops.MergeOverrides(t.LifecycleOverrides, kops.LeaveAlone(change.Resource.Type))
	case change.Resource.Action == preview.Create:
		return "if it was lost, restore it from a backup; if its tags were changed, put them back; or else revert the edit of the spec that asks for it"
	}
	return "if it was changed by hand, make the same change in the spec; if the spec was edited, revert that, or apply it first and replace the nodes"
}

// An edit is a run of kops edit. Its paths are those of kOps's internal API, which differ from a manifest's.
type edit struct {
	group string // empty for the cluster's spec
	// unset is applied first. Each of set is PATH=VALUE, and appends if the field is a list.
	unset string
	set   []string
}

func setList(group, path string, items []string) edit {
	return edit{group: group, unset: path, set: lists.Map(items, func(item string) string { return path + "=" + item })}
}

// hasSecret looks only at the values, since a path such as httpTokens looks like the name of a secret.
func (e edit) hasSecret() bool {
	return slices.ContainsFunc(e.set, func(assignment string) bool {
		_, value, _ := strings.Cut(assignment, "=")
		return redact.HasSecret(value)
	})
}

func (e edit) command(t shell.Target) shell.Line {
	command := t.Kops("edit cluster")
	if e.group != "" {
		command = t.Kops("edit instancegroup %s", e.group)
	}
	command = command.Flag("--unset", e.unset)
	for _, assignment := range e.set {
		if strings.ContainsAny(assignment, `,"`) { // kOps reads the flag as CSV
			assignment = `"` + strings.ReplaceAll(assignment, `"`, `""`) + `"`
		}
		command = command.Flag("--set", assignment)
	}
	return command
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

// todaysState returns the edit of the spec after which an update would not make a change; false if Muster knows none.
func (j judge) todaysState(c Change) (_ edit, ok bool) {
	r, f := c.Resource, c.Field
	g, ofGroup := j.groupOf(r)
	lost, _ := f.Diff()
	switch field := r.Type + "." + f.Name; {
	case r.Type == ruleTask:
		return j.todaysAccess(r)
	case field == "IAMRolePolicy.PolicyDocument":
		return j.todaysStatements(c)
	case field == "IAMRolePolicy.ExternalPolicies":
		role, isOfGroups := strings.CutSuffix(r.Name, "-policyoverride")
		policies := strings.Join(preview.Items(f.Old), ",")
		return edit{set: []string{"spec.externalPolicies=" + strings.Replace(role, "master", "control-plane", 1) + "=" + policies}}, isOfGroups && policies != ""
	case len(lost) == 0 || f.IsText():
	case ofGroup && f.Name == "Tags":
		return edit{group: g.Name, set: lists.Map(lost, func(tag string) string { return "spec.cloudLabels=" + strings.Replace(tag, ": ", "=", 1) })}, true
	case ofGroup && f.Name == "SecurityGroups":
		return edit{group: g.Name, set: lists.Map(lost, func(id string) string { return "spec.additionalSecurityGroups=" + id })}, true
	case slices.Contains(balancerTasks, r.Type) && f.Name == "SecurityGroups" && strings.HasPrefix(r.Name, "api."):
		return edit{set: lists.Map(lost, func(id string) string { return "spec.api.loadBalancer.additionalSecurityGroups=" + id })}, true
	case ofGroup && groupPaths[field] != "":
		return setField(g.Name, "spec."+groupPaths[field], f), true
	case clusterPaths[field] != "":
		return setField("", "spec."+clusterPaths[field], f), true
	case volumePaths[field] != "":
		member := j.etcdMemberOf(r)
		return setField("", member+"."+volumePaths[field], f), member != ""
	}
	return edit{}, false
}

// setField returns the edit that sets a path to the old value of a field.
func setField(group, path string, f preview.Field) edit {
	switch {
	case strings.HasPrefix(f.Old, "["):
		return setList(group, path, preview.Items(f.Old))
	case f.Name == "MaxInstanceLifetime":
		return edit{group: group, set: []string{path + "=" + f.Old + "s"}}
	}
	return edit{group: group, set: []string{path + "=" + preview.Items(f.Old)[0]}}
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
