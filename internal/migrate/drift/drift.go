// Package drift judges the changes that kOps would make to a cluster for other reasons than a migration.
//
// Every kops update cluster makes the cloud and the state store match the spec. So it also undoes what was changed by hand, and applies
// what was edited in the spec and never applied. The evidence for both is a preview of the unedited spec by the kOps that last updated
// the cluster: whatever that lists comes neither from the migration nor from the new release.
//
// A change is harmless only if a rule of this package says so. The package is pure, and its texts have no secrets.
package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/preview"
)

// Effect is what a change does to a running cluster.
type Effect int

// The effects.
const (
	// Unclassified changes may do any harm.
	Unclassified Effect = iota
	// Harmless changes only add or enlarge something that gives nobody access.
	Harmless
	// Doubtful changes are probably none; see [judge.isDoubtful].
	Doubtful
	Opens
	Removes
	Reduces
)

// Change is the creation or deletion of a resource, or the change of one of its fields.
type Change struct {
	Resource preview.Resource
	// Field is zero unless the resource is modified.
	Field  preview.Field
	Effect Effect
	// Text continues "an update would", and has the old and the new value.
	Text string
}

// String names the resource and what an update would do to it.
func (c Change) String() string { return c.Resource.Address() + ": an update would " + c.Text }

// HasSameSubject reports whether two changes are about the same field of the same resource.
func (c Change) HasSameSubject(other Change) bool {
	return c.Resource.Address() == other.Resource.Address() && c.Field.Name == other.Field.Name
}

// CanBeKept reports whether a lifecycle override keeps today's state. Other resources may depend on one that is missing, but none on a rule.
func (c Change) CanBeKept() bool {
	return kops.CanLeaveAlone(c.Resource.Type) && (c.Resource.Action == preview.Modify || c.Resource.Type == ruleTask)
}

// IsAlsoMadeByTerraform reports whether Terraform would make the change, too. It has each rule and each size, but leaves alone much
// that kOps would remove, such as a policy that was attached to a role.
func (c Change) IsAlsoMadeByTerraform() bool {
	return c.Resource.Type == ruleTask || c.Effect == Reduces
}

// Cluster is what is known of a cluster apart from a preview.
type Cluster struct {
	Name string
	Spec kops.Spec
	// Cloud may be nil.
	Cloud *cloud.Observation
	// Edited means that the spec has edits that no update has applied.
	Edited bool
}

// judge classifies the changes of one preview.
type judge struct {
	Cluster
	preview preview.Result
}

// Changes returns every change of a preview, with its effect.
func (c Cluster) Changes(p preview.Result) (all []Change) {
	j := judge{c, p}
	for _, r := range preview.Effective(p.Resources) {
		switch {
		case r.Name == completedSpec && c.Edited: // the audit lists these edits
		case r.Action == preview.Create:
			effect, text := j.creation(r)
			all = append(all, Change{Resource: r, Effect: effect, Text: text})
		case r.Action == preview.Modify:
			for _, f := range r.Fields {
				effect, text := j.modification(r, f)
				all = append(all, Change{Resource: r, Field: f, Effect: effect, Text: text})
			}
		default:
			all = append(all, Change{Resource: r, Effect: Removes, Text: "delete it"})
		}
	}
	for i, change := range all {
		if j.isDoubtful(change) {
			all[i].Effect, all[i].Text = Doubtful, change.Text+", unless kOps has only failed to read it, as is common on this cloud"
		}
	}
	return all
}

// isDoubtful reports whether a change looks like a gap in kOps's view of a cloud other than AWS. There it lists, after every update,
// resources that it does not find and fields that it has on one side only (v1.35.1:upup/pkg/fi/cloudup/scalewaytasks/loadbalancer.go).
func (j judge) isDoubtful(change Change) bool {
	provider, r, f := j.Spec.Cluster.At("cloudProvider").Text(), change.Resource, change.Field
	if provider == "" || provider == "aws" || change.Effect == Harmless || r.Action == preview.Delete {
		return false
	}
	if f.IsText() { // files lack the addresses of a load balancer that it has not found
		return slices.ContainsFunc(j.preview.Resources, func(r preview.Resource) bool { return r.Action == preview.Create && r.Type == "LoadBalancer" })
	}
	return !isSet(f.Old) || !isSet(f.New)
}

// Blocks reports whether the operator has to agree to the change before a migration.
func (c Change) Blocks() bool { return c.Effect != Harmless && c.Effect != Doubtful }

// Foreign returns those changes of a migration's own preview that open, remove or reduce something, and that neither a DNS mode nor a
// release of kOps asks for. It is all that can be told without the previous kOps. It also finds the settings that a launch template
// loses, which kOps lists only if it writes a new version for another reason.
func (c Cluster) Foreign(p preview.Result) []Change {
	newBalancer := slices.ContainsFunc(p.Resources, func(r preview.Resource) bool { return r.Action == preview.Create && r.Type == "NetworkLoadBalancer" })
	return slices.DeleteFunc(c.Changes(p), func(change Change) bool {
		switch r, rule := change.Resource, ruleOf(change.Resource); {
		case !change.Blocks(), change.Effect == Unclassified, change.Field.IsText(), slices.Contains(balancerTasks, r.Type):
			return true
		case r.Action == preview.Create: // an NLB keeps the clients' addresses, so the control plane has to admit them
			return r.Type != ruleTask || rule.source == "" || rule.egress || rule.groupID == "" || newBalancer && rule.ports != "22" && !strings.HasPrefix(rule.group, "api-elb.")
		}
		return newBalancer && change.Field.Name == "LoadBalancers"
	})
}

// balancerTasks are the resources to which a migration adds kops-controller's port, or which it replaces.
var balancerTasks = []string{"ClassicLoadBalancer", "NetworkLoadBalancer", "NetworkLoadBalancerListener", "TargetGroup"}

// harmlessToCreate are the resources that cost nothing but money if they appear, and neither admit traffic nor replace data.
var harmlessToCreate = []string{
	"AutoscalingGroup", "AutoscalingLifecycleHook", "LaunchTemplate", "WarmPool", "EventBridgeRule", "EventBridgeTarget", "SQS",
	"ManagedFile", "AddonManifest", "BootstrapChannel", "SSHKey", "TargetGroup",
}

func (j judge) creation(r preview.Resource) (Effect, string) {
	switch {
	case r.Type == ruleTask:
		return j.newRule(ruleOf(r))
	case r.Type == kops.IAMRolePolicyTask:
		return j.newPolicy(r)
	case slices.Contains(harmlessToCreate, r.Type):
		return Harmless, describeCreation(r)
	}
	return Unclassified, describeCreation(r)
}

func (j judge) modification(r preview.Resource, f preview.Field) (Effect, string) {
	switch {
	case f.IsText() && strings.Contains(f.Name, "Policy"):
		return j.policyEdit(r, f)
	case f.IsText():
		return j.textEdit(r, f)
	}
	effect := valueEffect(f)
	verb := verbs[effect]
	if f.New == "false" {
		verb = "turn off"
	}
	text := fmt.Sprintf("%s %s: %s", verb, f.Name, describeValues(f))
	if g, ok := j.groupOf(r); ok && f.Name == "MaxSize" && r.Type == "AutoscalingGroup" {
		text += describeTerminations(g, f)
	}
	return effect, text
}

var verbs = map[Effect]string{Unclassified: "change", Harmless: "change", Opens: "widen", Removes: "remove from", Reduces: "reduce"}

// groupOf returns the instance group whose Auto Scaling group, launch template or warm pool a resource is.
func (c Cluster) groupOf(r preview.Resource) (cloud.Group, bool) {
	if c.Cloud != nil && slices.Contains([]string{"AutoscalingGroup", "LaunchTemplate", "WarmPool"}, r.Type) {
		for _, g := range c.Cloud.Groups {
			if g.ID == r.Name {
				return g, true
			}
		}
	}
	return cloud.Group{}, false
}
