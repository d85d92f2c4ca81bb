package change

import (
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
)

// describeFix says what to do about a blocker.
func (r *planReview) describeFix(b *remedy.Blocker) string {
	if driftOf(b.Change).IsAccepted(r.Accepted, r.Input.Now) {
		return "nothing, since the change is accepted; without the acceptance, Muster looks for a fix"
	}
	if b.Fix != nil {
		return r.describeTriedFix(b)
	}

	unlabel := b.UnlabelCommand(r.Input.Shell())
	switch {
	case b.NodeSetting != nil && b.NodeSetting.Obstacle != "":
		return b.NodeSetting.Obstacle + ". " + consequenceOf(b.Change)
	case b.InstanceLoss != nil && b.InstanceLoss.Obstacle != "":
		return b.InstanceLoss.Obstacle
	case b.DropsDigests():
		return "run Muster on a machine that reaches the images' registries, with kOps's feature flag ImageDigest on, so that kOps can look up their digests"
	case b.ThreatensData() && b.Resource.Action == preview.Create:
		return "if it was lost, restore it from a backup; or else revert the edit of the spec that asks for it"
	case !unlabel.IsZero():
		return "remove the label by which kOps finds it: " + unlabel.String()
	}
	return r.describeLackOfAFix(b)
}

func (r *planReview) describeTriedFix(b *remedy.Blocker) string {
	if b.Fix.Edit == nil {
		overrides := kops.MergeOverrides(r.Overrides, b.Fix.LifecycleOverrides())
		sentences := []string{"have every update leave such resources alone with --lifecycle-overrides " + overrides}
		return strings.Join(append(sentences, describeFailures(b)...), ". ")
	}

	command := b.Fix.Edit.Command(r.Input.Shell()).String()
	if b.OfMigration {
		return "take the security group from the load balancer, and admit its clients in spec.kubernetesApiAccess: " + command
	}
	if b.InstanceLoss != nil && !b.InstanceLoss.IsOnAllInstances() {
		return "put it into the spec, which gives it to every new node of the group: " + command
	}
	return "put today's state into the spec: " + command
}

func (r *planReview) describeLackOfAFix(b *remedy.Blocker) string {
	sentences := []string{"Muster knows no fix that keeps today's state"}
	if b.Remake.IsPossible {
		sentences = []string{"Muster knows no fix in the spec"}
	}
	if r.editor == nil {
		sentences = []string{"pass kOps " + r.Seen.Version + " with --kops-before, so that Muster can look for a fix"}
	}
	sentences = append(sentences, describeFailures(b)...)

	if r.mayBeAskedFor(b.Change) {
		sentences = append(sentences, "If an edit of the spec asks for the change, you can revert that edit")
	}
	if b.Remake.IsPossible {
		const keep = "To keep the edit, accept this finding with keep: true, and Muster makes the edit again after each update"
		sentences = append(sentences, keep, "If you accept it without that, an update undoes the edit")
	} else {
		sentences = append(sentences, describeRemakeObstacle(b.Change)...)
		sentences = append(sentences, consequenceOf(b.Change))
	}

	if b.IsSaved() {
		sentences = append(sentences, WillBeSaved)
	}
	return strings.Join(sentences, ". ")
}

// mayBeAskedFor reports whether an unapplied edit of the spec may be the cause of a change. An instance group also counts as edited if its
// resources were changed by hand, so its edits explain only its own configuration.
func (r *planReview) mayBeAskedFor(c drift.Change) bool {
	if c.OfMigration || c.AddonEdit != nil || c.GoesWithNodes() {
		return false
	}

	for _, edit := range r.reviewer.Unapplied {
		if edit.Group == "" || c.Resource.Name == "nodeupconfig-"+edit.Group {
			return true
		}
	}
	return false
}

func describeFailures(b *remedy.Blocker) (sentences []string) {
	for i, why := range b.Failures {
		if b.Candidates[i].Edit != nil {
			sentences = append(sentences, "An edit of the spec "+why)
		} else {
			sentences = append(sentences, "A lifecycle override "+why)
		}
	}
	return sentences
}

func consequenceOf(c drift.Change) string {
	switch {
	case c.IsImpossible():
		return "The cloud would refuse the change, so the update would fail"
	case c.NodeSetting != nil && c.NodeSetting.Kind == audit.NodeTaint:
		return "If you accept the change, other pods can run on the new nodes"
	case c.NodeSetting != nil:
		return "If you accept the change, these pods do not start on the new nodes"
	case c.InstanceLoss != nil:
		return "If you accept the change, it goes with the old nodes, and a rollback does not bring it back"
	case c.ModifiesVolume():
		return "If you accept the change, Muster leaves it to your next kops update cluster"
	case c.OfMigration:
		return "If you accept the change, the migration makes it"
	}
	return "If you accept the change, an update of the migration makes it, and a rollback does not undo it"
}
