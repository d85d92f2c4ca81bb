// Package drift decides which differences in a preview of kOps are changes, and what each does to a running cluster.
//
// Every kops update cluster makes the cloud and the state store match the spec. So it also undoes what was changed by hand, and applies
// what was edited in the spec and never applied. The evidence for both is the baseline: a preview of the unedited spec by the kOps that
// last updated the cluster. Whatever that lists comes neither from the migration nor from the new release.
//
// [Cluster.Changes] judges each preview: before a run, before each update, and in the last step. A change blocks unless a rule calls it
// harmless. Those rules are in this package, except for what follows from a plan, which package change knows. If kOps fails instead of
// making a preview, [Cluster.Refusals] names the cause. The package is pure, and its texts have no secrets.
package drift

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// Cluster is what is known of a cluster apart from a preview.
type Cluster struct {
	Name string
	Spec kops.Spec
	// Cloud may be nil.
	Cloud *cloud.Observation
	// Edited means that the spec has edits that no update has applied, and Unapplied are those edits.
	Edited    bool
	Unapplied []unapplied.Change
	// Addons are those that the cluster's API has shown; usually all.
	Addons []addondiff.Addon
	// Outcomes are what the API server makes of the objects of their next manifests. It may lack any of them.
	Outcomes map[addondiff.ID]addondiff.Outcome
	// Remakes says which of the edits that would be undone can be made again. Default none.
	Remakes Remakes
	// Credentials are those that the operator has asked to replace.
	Credentials []kops.CredentialChange
}

// judge classifies the changes of one preview.
type judge struct {
	Cluster
	preview preview.Result
}

// Changes returns every change of a preview, with its effect. It leaves out the differences that kOps lists and never applies, and adds
// the edits in the cluster that new manifests of add-ons would undo.
func (c Cluster) Changes(p preview.Result) (all []Change) {
	j := judge{c, p}
	add := func(r preview.Resource, f preview.Field, effect Effect, text string) {
		change := Change{Resource: r, Field: f, Effect: effect, Text: text}
		if j.isDoubtful(change) {
			change.Effect, change.Text = Doubtful, text+", unless kOps has only failed to read it, as is common on this cloud"
		}
		if change.ResetsClassicHealthCheck() {
			change.Text += ", which can take the API down"
		}
		all = append(all, change)
	}

	for _, r := range c.Effective(p.Resources) {
		switch r.Action {
		case preview.Create:
			effect, text := j.creation(r)
			add(r, preview.Field{}, effect, text)
		case preview.Modify:
			for _, f := range r.Fields {
				effect, text := j.modification(r, f)
				add(r, f, effect, text)
			}
		case preview.Delete:
			add(r, preview.Field{}, Removes, "delete it")
		default:
			add(r, preview.Field{Unreadable: true}, Unclassified, notUnderstood)
		}
	}

	return append(all, j.lostEdits()...)
}

const notUnderstood = "make a change that Muster cannot read from kOps's preview"

// isDoubtful reports whether a change looks like a gap in kOps's view of a cloud other than AWS, beyond those that [Cluster.Effective]
// knows. There it lists, after every update, resources that it does not find and fields that it has on one side only.
func (j judge) isDoubtful(c Change) bool {
	f := c.Field
	if j.provider() == "aws" || !c.Blocks() {
		return false
	}

	isTooRisky := c.ThreatensData() || c.Resource.Action == preview.Delete
	isPlainValue := f.Text == nil && !f.Unreadable
	if isTooRisky || !isPlainValue {
		return false
	}
	return !isSet(f.Old) || !isSet(f.New)
}

// harmlessToCreate are the resources that cost nothing but money if they appear, and neither admit traffic nor replace data.
var harmlessToCreate = []string{
	groupTask, "AutoscalingLifecycleHook", templateTask, "WarmPool", "EventBridgeRule", "EventBridgeTarget", "SQS",
	"ManagedFile", "AddonManifest", "BootstrapChannel", "SSHKey", "TargetGroup",
}

func (j judge) creation(r preview.Resource) (Effect, string) {
	switch {
	case r.HasUnreadableField():
		return Unclassified, notUnderstood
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
	case f.Unreadable && f.Name == "":
		return Unclassified, notUnderstood
	case f.Unreadable:
		return Unclassified, "change " + f.Name + " in a way that Muster cannot read from kOps's preview"
	case isPolicy(f):
		return j.policyEdit(r, f)
	case f.Text != nil:
		return j.textEditWithCredentials(r, f)
	}

	effect := valueEffect(f)
	verb := verbs[effect]
	if f.New == "false" {
		verb = "turn off"
	}

	text := fmt.Sprintf("%s %s%s", verb, f.Name, describeValues(f))

	g, ofGroup := j.groupOf(r)
	switch {
	case ofGroup && f.Name == "MaxSize" && r.Type == groupTask:
		text += describeTerminations(g, f)
	case j.Edited && j.apiAccessReplaces(r, f):
		return Harmless, text + ", whose clients spec.kubernetesApiAccess admits"
	}

	return effect, text
}

var verbs = map[Effect]string{Unclassified: "change", Neutral: "change", Harmless: "change", Opens: "widen", Removes: "remove from", Reduces: "reduce"}

// The types of task that several rules are about.
const (
	groupTask    = "AutoscalingGroup"
	templateTask = "LaunchTemplate"
	ruleTask     = "SecurityGroupRule"
)

// provider returns the cloud as the spec names it.
func (c Cluster) provider() string {
	if name := c.Spec.Cluster.At("cloudProvider").Text(); name != "" {
		return name
	}
	return "aws"
}

// groupOf returns the instance group whose Auto Scaling group, launch template or warm pool a resource is.
func (c Cluster) groupOf(r preview.Resource) (cloud.Group, bool) {
	if c.Cloud != nil && slices.Contains([]string{groupTask, templateTask, "WarmPool"}, r.Type) {
		for _, g := range c.Cloud.Groups {
			if g.ID == r.Name {
				return g, true
			}
		}
	}
	return cloud.Group{}, false
}
