package audit

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/shell"
)

// groupSetting is the finding about a setting of an Auto Scaling group that kOps neither compares nor resets.
const groupSetting = "MU723"

// checkGroupSettings finds those that would stop a run, or make it unsafe.
func checkGroupSettings(in Input, r *Report) {
	if in.Cloud == nil {
		return
	}
	for _, g := range in.Cloud.Groups {
		if observed, next := DescribeHealthCheckType(in.Shell(), g); observed != "" {
			r.addFinding(groupSetting, g.Name, "%s", observed).Next = next
		}
		if g.FixedVersion && in.ViaKops && g.Role != cluster.RoleBastion {
			f := r.addFinding(groupSetting, g.Name, "the Auto Scaling group of %s launches version %s of its launch template, so its new nodes would not get the version that an update creates",
				g.Name, g.Template.Version)
			f.Next = "pause whatever has set that version, and point the group at the latest one, as kOps does: " + useLatestVersion(in.Shell(), g).String()
		}
	}
}

// DescribeHealthCheckType says why a group with API servers must not replace the instances that fail a load balancer's health check, and
// what to do. Both are empty unless it does. Working nodes fail such a check while they are handed over, and on port 3988 before kOps 1.36.
func DescribeHealthCheckType(t shell.Target, g cloud.Group) (observed, next string) {
	const balancers = "ELB"
	types := strings.Split(g.HealthCheckType, ",")
	if !slices.Contains(types, balancers) || g.Role != cluster.RoleControlPlane && g.Role != cluster.RoleAPIServer {
		return "", ""
	}
	set := func(value string) shell.Line {
		return t.AWS("autoscaling update-auto-scaling-group --auto-scaling-group-name %s --health-check-type %s", g.ID, value)
	}
	without := strings.Join(slices.DeleteFunc(types, func(check string) bool { return check == balancers || check == "EC2" }), ",")
	if without == "" { // which is always on, and cannot be named beside another
		without = "EC2"
	}
	return "the Auto Scaling group of " + g.Name + " has the health check type " + g.HealthCheckType +
			", so it would terminate working nodes that fail a check of the load balancer during a migration or a rollback",
		"turn that off until the run has ended: " + set(without).String() + ". Afterwards, restore it: " + set(g.HealthCheckType).String()
}

func useLatestVersion(t shell.Target, g cloud.Group) shell.Line {
	update, template := t.AWS("autoscaling update-auto-scaling-group --auto-scaling-group-name %s", g.ID), "LaunchTemplateId="+g.Template.ID+",Version=$Latest"
	if g.Mixed { // the other flag would remove the policy
		return update.Flag("--mixed-instances-policy", "LaunchTemplate={LaunchTemplateSpecification={"+template+"}}")
	}
	return update.Flag("--launch-template", template)
}
