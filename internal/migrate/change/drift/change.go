package drift

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// Effect is what a change does to a running cluster.
type Effect int

// The effects.
const (
	// Unclassified changes may do any harm.
	Unclassified Effect = iota
	// Neutral changes write what means the same as today, or what only follows from another change. Nobody is told of them.
	Neutral
	// Harmless changes only add or enlarge something that gives nobody access, or replace the credentials that the operator has asked to.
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
	// OfMigration means that the migration or the new kOps release asks for the change, and not an edit of the operator's.
	OfMigration bool
	// IsRefused means that kOps fails instead of making the change; see [Refusal].
	IsRefused bool
	// AddonEdit is set if the resource is an object in the cluster, which somebody has edited there.
	AddonEdit *addondiff.Edit
	Remake    Remake
	// NodeSetting is set if the resource is something that nodes have, and that their replacements would lack.
	NodeSetting *audit.NodeSetting
	// InstanceLoss is the same for what the cloud has attached to instances.
	InstanceLoss *audit.InstanceLoss
}

// GoesWithNodes reports whether the replacement of nodes makes the change, and not an update.
func (c Change) GoesWithNodes() bool { return c.NodeSetting != nil || c.InstanceLoss != nil }

// String names the resource and what an update would do to it.
func (c Change) String() string { return c.Resource.Address() + ": an update would " + c.Text }

// Blocks reports whether the operator has to agree to the change before a migration.
func (c Change) Blocks() bool {
	return c.Effect != Neutral && c.Effect != Harmless && c.Effect != Doubtful
}

// HasSameSubject reports whether two changes are about the same field of the same resource.
func (c Change) HasSameSubject(other Change) bool {
	return c.Resource.Address() == other.Resource.Address() && c.Field.Name == other.Field.Name
}

// Checksum identifies the change with its values, which may be secret. It is the same in every preview that has the change.
func (c Change) Checksum() string {
	fields := []preview.Field{c.Field}
	if c.Resource.Action == preview.Create {
		fields = c.Resource.Fields
	}

	sum := sha256.New()
	fmt.Fprintln(sum, c.Resource.Action, c.Resource.Address())
	for _, f := range fields {
		if f.Unreadable { // its entries may be in any order
			f.Old = ""
		}
		lost, gained := f.Diff()
		fmt.Fprintf(sum, "%s %q %q\n", f.Name, lost, gained)
	}

	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// CanBeKept reports whether a lifecycle override can keep today's state. Other resources may depend on one that is missing, but none on a rule.
func (c Change) CanBeKept() bool {
	isOfTask := c.AddonEdit == nil && !c.GoesWithNodes()
	breaksNoOther := c.Resource.Action == preview.Modify || c.Resource.Type == ruleTask
	return isOfTask && breaksNoOther && kops.CanLeaveAlone(c.Resource.Type)
}

// IsAlsoMadeByTerraform reports whether Terraform would make the change, too. It has each rule, each size and each add-on, but
// leaves alone much that kOps would remove, such as a policy that was attached to a role.
func (c Change) IsAlsoMadeByTerraform() bool {
	return c.Resource.Type == ruleTask || c.Effect == Reduces || c.AddonEdit != nil
}

// ThreatensData reports whether the change would replace a volume of etcd or a key, tell etcd-manager to reshape its cluster, or
// delete a volume with its instance.
func (c Change) ThreatensData() bool {
	if c.InstanceLoss != nil {
		return c.InstanceLoss.DeletesData()
	}

	r := c.Resource
	holdsData := kops.IsVolumeTask(r.Type) || kops.IsKeyTask(r.Type)
	replacesData := holdsData && r.Action != preview.Modify
	return replacesData || strings.HasPrefix(r.Name, "etcd-cluster-spec-")
}

// IsImpossible reports whether kOps or the cloud would refuse the change. No volume can shrink (EC2 API Reference, ModifyVolume).
func (c Change) IsImpossible() bool {
	shrinksVolume := c.Field.Name == "SizeGB" && c.Effect == Reduces
	return c.IsRefused || shrinksVolume
}

// ResetsClassicHealthCheck reports whether the change gives the API's Classic Load Balancer kOps's own health check again.
func (c Change) ResetsClassicHealthCheck() bool {
	return c.Resource.Type == kops.ClassicBalancerTask && c.Field.Name == "HealthCheck"
}

// RestoresLifetime reports whether the change restores a maximum instance lifetime that kOps has cleared without listing that. It does so
// whenever it changes anything else of an Auto Scaling group (v1.36.2:upup/pkg/fi/cloudup/awstasks/autoscalinggroup.go:594).
func (c Change) RestoresLifetime() bool { return setsClearedLifetime(c.Field) }

func setsClearedLifetime(f preview.Field) bool {
	return f.Name == "MaxInstanceLifetime" && f.Old == "0" && isSet(f.New)
}

// Resources returns the resources that some changes are about, each with only the fields of those changes.
func Resources(changes []Change) (resources []preview.Resource) {
	for _, c := range changes {
		r, last := c.Resource, len(resources)-1
		switch {
		case r.Action != preview.Modify:
			resources = append(resources, r)
		case last >= 0 && resources[last].Address() == r.Address():
			resources[last].Fields = append(resources[last].Fields, c.Field)
		default:
			r.Fields = []preview.Field{c.Field}
			resources = append(resources, r)
		}
	}

	return resources
}
