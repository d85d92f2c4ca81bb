package change

import (
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// GivenUp returns some changes as the decisions of an operator who lets them happen.
func GivenUp(changes []drift.Change) []runstate.Decision {
	return lists.Map(changes, func(c drift.Change) runstate.Decision {
		d := runstate.Decision{Subject: nameSubject(c.Resource.Address()), Change: driftOf(c).Text}
		if !c.GoesWithNodes() {
			d.Field = c.Field.Name
		}
		if c.InstanceLoss != nil {
			d.Subject = c.InstanceLoss.Row().What + " of " + c.InstanceLoss.Group
		}
		return d
	})
}

// GivenUp returns the decision of an operator who has accepted a finding. A zero forecast does not know the finding's field.
func (f Forecast) GivenUp(finding audit.Finding) runstate.Decision {
	c, isChange := f.ChangeOf(finding.Values)
	if isChange {
		return GivenUp([]drift.Change{c})[0]
	}
	return runstate.Decision{Subject: nameSubject(finding.Subject), Change: finding.Observed, Destroys: nameDestroyed(finding)}
}

// nameDestroyed returns what the replacement of a node destroys if a finding is accepted; empty for a finding about anything else.
func nameDestroyed(finding audit.Finding) string {
	switch finding.ID {
	case audit.DataOnNode:
		return "the data of " + finding.Subject
	case audit.VolumeOnNode:
		return "the data of PersistentVolume " + finding.Subject
	case audit.PodIsLost:
		return finding.Subject
	}

	return ""
}

// nameSubject returns the subject of a finding in words if it is a setting of nodes, whose subject is only for a file of acceptances.
func nameSubject(subject string) string {
	kind, name, _ := strings.Cut(subject, "/")
	group, entry, _ := strings.Cut(name, "/")

	switch kind {
	case audit.NodeLabel:
		return "the label " + entry + " on nodes of " + group
	case audit.NodeTaint:
		return "the taint " + entry + " on nodes of " + group
	case audit.NodeName:
		return "the names of the nodes of " + group
	}
	return subject
}

// Copies returns the objects in the cluster that have an edit which the plan's updates would undo.
func (f Forecast) Copies() []addondiff.Copy {
	changes := lists.Map(f.blockers, func(b *remedy.Blocker) drift.Change { return b.Change })
	return copiesFor(f.addons, changes)
}

// Copies returns the objects in the cluster that have an edit which the update would undo.
func (a Answer) Copies() []addondiff.Copy { return copiesFor(a.cluster.Addons, a.Changes) }

func copiesFor(addons []addondiff.Addon, changes []drift.Change) []addondiff.Copy {
	var edits []addondiff.Edit
	for _, c := range changes {
		if c.AddonEdit != nil {
			edits = append(edits, *c.AddonEdit)
		}
	}
	return addondiff.CopiesOf(addons, edits)
}

// WillBeSaved is what the operator is told of a change for which [drift.Change.IsSaved] holds.
const WillBeSaved = "Muster saves the object first, and prints how to make your edit again"
