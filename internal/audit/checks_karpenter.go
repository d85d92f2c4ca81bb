package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

// Karpenter is what was read about the instance groups that Karpenter manages.
type Karpenter struct {
	// Scripts are the nodeup scripts in the state store, by group. They may hold credentials.
	Scripts map[string]string
	// Legacy are the groups that kOps has applied without writing a script, as it did before 1.34.
	Legacy []string
	// Objects is nil if the cluster's API was not read.
	Objects *karpenter.Objects
	// NotServed is true if the API does not have Karpenter's kinds in version v1.
	NotServed bool
	// Unreadable is any other error of the API.
	Unreadable string
}

// checkKarpenterGroups finds what keeps Muster from migrating the groups that Karpenter manages.
func checkKarpenterGroups(in Input, r *Report) {
	if !in.stillUsesGossip() {
		return
	}
	var migrated []string
	for _, g := range in.Spec.Groups {
		if !g.Karpenter {
			continue
		}
		c := karpenterCheck{in: in, r: r, group: g, Karpenter: in.Inspection.Karpenter}
		if c.checkSupported() {
			c.checkInstances()
			c.checkObjects()
			migrated = append(migrated, g.Name)
		}
	}
	if len(migrated) > 0 {
		expectKarpenter(in, r, migrated)
	}
}

// stillUsesGossip reports whether the cluster is before or in a migration: its spec or a node configuration has gossip.
func (in Input) stillUsesGossip() bool {
	if !cluster.IsGossipName(in.Spec.Name) {
		return false
	}
	if in.Store != nil {
		for _, config := range in.Store.NodeConfigs {
			if config.Gossip {
				return true
			}
		}
	}
	return !in.Spec.UsesNoneDNS()
}

// karpenterCheck checks one instance group.
type karpenterCheck struct {
	Karpenter
	in    Input
	r     *Report
	group cluster.Group
}

// addBlocker adds a finding that the Karpenter instance group blocks the migration; next is the suggested fix.
func (c karpenterCheck) addBlocker(next, format string, args ...any) {
	c.r.addFinding("MU720", c.group.Name, format, args...).Next = next
}

// removeGroupAdvice describes the workaround that always works: to migrate without the group.
func (c karpenterCheck) removeGroupAdvice() string {
	return fmt.Sprintf("move the pods to an instance group without spec.manager, delete its NodePools, and delete the group: "+
		"%s. Create them again after the migration", c.in.deleteGroup(c.group.Name))
}

// checkSupported reports whether Muster supports the group's version of Karpenter, and adds a blocker if it does not.
func (c karpenterCheck) checkSupported() bool {
	switch {
	case slices.Contains(c.Legacy, c.group.Name):
		c.addBlocker("kOps cannot upgrade this Karpenter: "+c.removeGroupAdvice(),
			"the state store has no nodeup script for %s: it is a Karpenter group of kOps before 1.34, with a launch template", c.group.Name)
	case c.NotServed:
		c.addBlocker("if Karpenter is not installed, set spec.karpenter.enabled and apply it; otherwise "+c.removeGroupAdvice(),
			"the cluster does not serve karpenter.sh/v1 and karpenter.k8s.aws/v1, the only versions of Karpenter's API that Muster knows")
	default:
		return true
	}
	return false
}

// checkInstances adds a blocker if the Karpenter group still has an ASG, or its user data or IAM role is unknown.
func (c karpenterCheck) checkInstances() {
	g, ok := c.in.findCloudGroup(c.group.Name)
	if !ok {
		return
	}
	why, unreadable := c.in.readFailureReason(cloud.GapUserData, g.Name)
	rolesUnreadable := slices.ContainsFunc(c.in.Cloud.Gaps, func(gap cloud.Gap) bool { return gap.What == cloud.GapPermissions })
	switch {
	case g.ID != "":
		c.addBlocker("drain its nodes, then: "+c.in.Shell().AWS("autoscaling delete-auto-scaling-group --auto-scaling-group-name %s --force-delete", g.ID).String(),
			"%s has spec.manager Karpenter and still has the Auto Scaling group %s, which kOps no longer updates", g.Name, g.ID)
	case unreadable:
		c.addBlocker("allow ec2:DescribeInstanceAttribute (muster iam operator-policy); if kOps did not write the node's user data, delete the node",
			"it is unknown which nodes of %s are outdated: %s", g.Name, why)
	case g.Template.Permissions == "" && len(g.Instances) == 0 && !rolesUnreadable:
		c.addBlocker("have Karpenter launch a node of the group, and keep it during the migration",
			"%s has no instance, and no other instance group shows the IAM role that its nodes get", g.Name)
	}
}

// checkObjects checks the group's EC2NodeClasses and NodePools.
func (c karpenterCheck) checkObjects() {
	name := c.group.Name
	if c.Objects == nil {
		c.r.addUnread("the EC2NodeClasses and NodePools of %s: %s", name, cmp.Or(c.Unreadable, c.in.howToReadAPI()))
		return
	}
	own := c.Objects.Of(name)
	if len(own.Classes) == 0 {
		c.addBlocker(fmt.Sprintf("create one as %soperations/karpenter/ describes, or delete the group: %s", kopsDocs, c.in.deleteGroup(name)),
			"no EC2NodeClass has the nodeup script of %s or the tag %s=%[1]s", name, karpenter.GroupTag)
	}
	// A run that was interrupted between kOps's update and its own change has left the previous script.
	interrupted := slices.ContainsFunc(own.Pools, karpenter.NodePool.HasPauseAnnotation)
	for _, class := range own.Classes {
		if own.InUse(class) {
			c.checkNodeClass(class, interrupted)
		}
	}
	c.checkNameConflicts()
}

// checkNodeClass adds blockers if an EC2NodeClass lacks the group's current nodeup script or its instance tags. An
// outdated script is accepted if interrupted says that an earlier migration stopped midway.
func (c karpenterCheck) checkNodeClass(class karpenter.NodeClass, interrupted bool) {
	script, known := c.Scripts[c.group.Name]
	paste := fmt.Sprintf("copy %s from the state store into spec.userData unchanged: %s. Put your own commands "+
		"before or after it, or into spec.hooks. Karpenter then replaces the nodes", store.Paths(c.in.Spec.Name).NodeupScript(c.group.Name), c.in.Shell().Kubectl("edit ec2nodeclass/%s", class.Name))
	switch _, recognized := class.WithScript(script); {
	case !recognized:
		c.addBlocker(paste, "spec.userData of EC2NodeClass %s does not contain kOps's nodeup script in plain text, so Muster cannot replace it", class.Name)
	case known && !class.HasScript(script) && !class.Generated() && !interrupted:
		c.addBlocker(paste, "the nodeup script in EC2NodeClass %s differs from the one in the state store: it is outdated or was edited", class.Name)
	}
	if tags := class.Spec.Tags; tags[karpenter.ClusterTag] != c.in.Spec.Name || tags[karpenter.GroupTag] != c.group.Name {
		patch := fmt.Sprintf(`{"spec":{"tags":{%q:%q,%q:%q}}}`, karpenter.ClusterTag, c.in.Spec.Name, karpenter.GroupTag, c.group.Name)
		c.addBlocker(fmt.Sprintf("add the tags: %s; Karpenter then replaces the nodes", c.in.Shell().Kubectl("patch ec2nodeclass/%s --type merge -p %s", class.Name, patch)),
			"EC2NodeClass %s does not tag its instances as members of %s, so neither kOps nor Muster finds them", class.Name, c.group.Name)
	}
}

// checkNameConflicts finds the operator's objects that the add-on of kOps 1.36 would overwrite. It applies by force, and first takes
// over the fields that kubectl has set, so that those which it lacks are removed (v1.36.2:pkg/applylib/applyset/managedfields.go).
func (c karpenterCheck) checkNameConflicts() {
	var kinds []string
	conflicts := func(m karpenter.Metadata) bool { return m.Name == c.group.Name && !m.Generated() }
	if slices.ContainsFunc(c.Objects.Classes, func(class karpenter.NodeClass) bool { return conflicts(class.Metadata) }) {
		kinds = append(kinds, "EC2NodeClass")
	}
	if slices.ContainsFunc(c.Objects.Pools, func(pool karpenter.NodePool) bool { return conflicts(pool.Metadata) }) {
		kinds = append(kinds, "NodePool")
	}
	if len(kinds) == 0 || !c.in.hasKarpenterAddon() {
		return
	}
	c.addBlocker("create a copy under another name, drain the nodes of the original, and delete it; or let kOps overwrite it: "+
		c.in.Shell().Kubectl("label %s %s %s=%s", strings.ToLower(strings.Join(kinds, ",")), c.group.Name, karpenter.AddonLabel, karpenter.Addon).String(),
		"kOps 1.36 would overwrite your %s %s with one that it generates from the instance group", strings.Join(kinds, " and "), c.group.Name)
}

// expectKarpenter tells what a migration does to the groups that Karpenter manages.
func expectKarpenter(in Input, r *Report, groups []string) {
	names := strings.Join(groups, ", ")
	r.addExpectation("Karpenter", "Muster updates the EC2NodeClasses of %s, and drains their nodes, also those with karpenter.sh/do-not-disrupt. "+
		"Drift and consolidation are paused meanwhile. Suspend any GitOps sync of Karpenter's objects first.", names)
	if release, _ := in.release(); release.Has(kops.KarpenterObjects) || !in.hasKarpenterAddon() {
		return
	}
	var static strings.Builder
	for _, g := range in.Manifest.Spec.Groups {
		if size := g.Spec.At("minSize").Text(); size != "" && slices.Contains(groups, g.Name) {
			fmt.Fprintf(&static, " The NodePool of %s launches its minSize of %s at once.", g.Name, size)
		}
	}
	r.addExpectation("New NodePools", "kOps 1.36 adds an EC2NodeClass and a NodePool for %s, which can launch nodes without the limits of your own.%s", names, &static)
}

func (in Input) hasKarpenterAddon() bool {
	return in.Manifest.Spec.Cluster.At("karpenter", "enabled").IsTrue()
}
