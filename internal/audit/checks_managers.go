package audit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// checkOtherManagers finds the instances on AWS that Muster could not replace, because neither an Auto Scaling group of kOps's nor
// Karpenter launches them. They would lose the API with the last control-plane node that gossips.
func checkOtherManagers(in Input, r *Report) {
	if in.Spec.Cloud != cluster.AWS || !in.stillUsesGossip() {
		return
	}
	reported := checkOtherManagersInSpec(in, r)
	if in.Cloud == nil {
		return
	}
	if gap, incomplete := in.Cloud.Incomplete(); incomplete {
		r.addUnread("whether an Auto Scaling group or Karpenter launches every instance: %s", gap)
		return
	}
	for _, g := range in.Cloud.Groups {
		if !reported[g.Name] && g.Role != cluster.RoleBastion {
			checkUnmanagedInstances(in, r, g)
		}
	}
}

// checkOtherManagersInSpec reports the groups whose spec names another manager, unless they do have an Auto Scaling group.
func checkOtherManagersInSpec(in Input, r *Report) (reported map[string]bool) {
	reported = map[string]bool{}
	for _, g := range in.Manifest.Spec.Groups {
		seen, _ := in.findCloudGroup(g.Name)
		manager, spotinst := g.Spec.At("manager").Text(), signOfSpotinst(in.Manifest.Spec, g)
		switch {
		case seen.ID != "" || manager == cloud.ManagerKarpenter || g.Spec.At("role").Text() == string(cluster.RoleBastion):
			continue
		case manager != "" && manager != "CloudGroup":
			r.addFinding("MU721", g.Name, "%s has spec.manager %q; Muster knows CloudGroup and Karpenter", g.Name, humanize.Short(manager)).Next = replaceGroupAdvice(in, g.Name)
		case spotinst != "" && in.Cloud == nil:
			r.addNotChecked("whether Spotinst manages %s, as %s suggests; Muster cannot migrate such a group", g.Name, spotinst)
			continue
		case spotinst != "":
			r.addFinding("MU721", g.Name, "%s has no Auto Scaling group, and %s configures Spotinst", g.Name, spotinst).Next = replaceGroupAdvice(in, g.Name)
		default:
			continue
		}
		reported[g.Name] = true
	}
	return reported
}

// signOfSpotinst names the part of the spec by which kOps gives a group to Spotinst, if a feature flag is on; empty if there is
// none (v1.36.2:pkg/model/awsmodel/spotinst.go:1188).
func signOfSpotinst(s kops.Spec, g kops.InstanceGroup) string {
	label := "spotinst.io/hybrid"
	if g.Labels.At(label).Text() == "" {
		label = "spotinst.io/managed"
	}
	if on, _ := strconv.ParseBool(g.Labels.At(label).Text()); on {
		return "its label " + label
	}
	if config := s.Cluster.At("cloudConfig"); config.At("spotinstProduct").Text() != "" || config.At("spotinstOrientation").Text() != "" {
		return "spec.cloudConfig"
	}
	return ""
}

// replaceGroupAdvice tells the operator how to swap an instance group for one with an Auto Scaling group.
func replaceGroupAdvice(in Input, name string) string {
	return fmt.Sprintf("create an instance group with an Auto Scaling group in its place (kops create instancegroup), drain the nodes of %s, and delete it: "+
		"%s. Create it again after the migration", name, in.deleteGroup(name))
}

// isLaunchedBy reports whether a group has launched an instance, and would replace it. That includes one that is detached from
// its Auto Scaling group, as during a surge.
func isLaunchedBy(g cloud.Group, i cloud.Instance) bool {
	if g.Karpenter {
		return i.Manager == cloud.ManagerKarpenter
	}
	return (g.ID != "" || g.Template.ID != "") && (!i.Detached || i.Manager == "")
}

// checkUnmanagedInstances reports the instances of a group that nothing would replace.
func checkUnmanagedInstances(in Input, r *Report, g cloud.Group) {
	var ids []string
	manager := ""
	for _, i := range g.Instances {
		if !isLaunchedBy(g, i) {
			ids, manager = append(ids, i.ID), max(manager, i.Manager)
		}
	}
	if len(ids) == 0 {
		return
	}
	inSpec := slices.ContainsFunc(in.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
	instances := fmt.Sprintf("%s of the cluster (%s)", humanize.Count(len(ids), "instance"), strings.Join(ids[:min(len(ids), 3)], ", "))
	switch {
	case manager == cloud.ManagerKarpenter:
		r.addFinding("MU721", g.Name, "Karpenter launched %s outside any instance group with spec.manager Karpenter", instances).Next =
			"create such a group, and put its nodeup script and its name (tag kops.k8s.io/instancegroup) into the EC2NodeClass; or drain these nodes and delete their NodePool"
	case manager != "" && inSpec && g.ID == "":
		r.addFinding("MU721", g.Name, "%s launched %s", manager, instances).Next = replaceGroupAdvice(in, g.Name)
	case manager != "":
		r.addFinding("MU721", g.Name, "%s launched %s", manager, instances).Next =
			"drain these nodes and scale them to zero in " + manager + "; after the migration, launch them with the new boot configuration"
	default:
		r.addFinding("MU721", g.Name, "no Auto Scaling group launches %s", instances).Next =
			"if they are nodes, drain and terminate them; otherwise: " + in.Shell().AWS("ec2 delete-tags --tags Key=KubernetesCluster --resources %s", ids).String()
	}
}
