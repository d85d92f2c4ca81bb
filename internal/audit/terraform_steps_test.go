package audit

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// afterTargetedApply returns a cluster of kOps 1.35 whose spec says None, after Terraform has applied the load balancer and what kOps 1.36
// generates for the groups of some roles. IAM policies and add-ons are still those of 1.35.
func afterTargetedApply(t *testing.T, roles ...cluster.Role) Input {
	t.Helper()
	in, target := withUnappliedEdits(t, "gossip-1.35", "type: Private", "type: None"), withUnappliedEdits(t, "none-1.36")
	in.Cloud.LoadBalancers, in.Cloud.Network = target.Cloud.LoadBalancers, target.Cloud.Network
	for i := range in.Cloud.Groups {
		g := &in.Cloud.Groups[i]
		if !slices.Contains(roles, g.Role) {
			continue
		}
		for n := range g.Instances {
			g.Instances[n].Generation, g.Instances[n].Boot = cloud.GenerationOld, g.Template.Boot
		}
		applied, _ := target.findCloudGroup(g.Name)
		g.Template = applied.Template
		in.Store.NodeConfigs[g.Name] = target.Store.NodeConfigs[g.Name]
		in.Inspection.LastUpdate.NodeConfigs[g.Name] = target.Inspection.LastUpdate.NodeConfigs[g.Name]
	}
	return in
}

func TestStatesBetweenTerraformStepsHaveNoBlockerAndNoUnappliedChange(t *testing.T) {
	controlPlane := afterTargetedApply(t, cluster.RoleNode, cluster.RoleControlPlane)
	target := withUnappliedEdits(t, "none-1.36")
	controlPlane.Version, controlPlane.Inspection.LastUpdate.Completed = target.Version, target.Inspection.LastUpdate.Completed
	for name, in := range map[string]Input{
		"workers": afterTargetedApply(t, cluster.RoleNode),
		"control plane, before the completed spec": afterTargetedApply(t, cluster.RoleNode, cluster.RoleControlPlane),
		"control plane": controlPlane,
	} {
		r := Run(in, nil)
		for _, f := range r.Findings {
			if f.IsBlocker() || f.IsAboutUpgrade() || f.ID == "MU104" && !strings.Contains(f.Next, "migration") {
				t.Errorf("%s: %s", name, f.Summary(r.Cluster))
			}
		}
		for _, g := range r.Groups {
			if g.Joinable != Joins {
				t.Errorf("%s: %s: %s", name, g.Name, g.DecidingReason())
			}
		}
	}
}

func TestLoadBalancerThatATargetedApplyCreatedIsNotAnUnappliedChange(t *testing.T) {
	in := withUnappliedEdits(t, "gossip-1.35-no-lb", "    dns: {}", "    loadBalancer: {class: Network, type: Public}")
	if changes, _ := in.UnappliedChanges(); len(changes) == 0 {
		t.Error("a load balancer that does not exist yet is not listed")
	}
	in.Cloud.LoadBalancers = sample(t, "gossip-1.35").Cloud.LoadBalancers
	if changes, _ := in.UnappliedChanges(); len(changes) > 0 {
		t.Errorf("once it exists: %v", changes)
	}
}
