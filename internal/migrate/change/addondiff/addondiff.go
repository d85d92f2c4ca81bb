// Package addondiff finds what people have edited in the objects of kOps's add-ons, and what a new manifest would undo of that.
//
// kOps applies an add-on whenever its manifest changes (v1.36.2:channels/pkg/channels/addon.go, and pkg/applylib/applyset). It
//
//  1. takes over the fields that kubectl edit and kubectl apply have written,
//  2. applies each object with server-side apply and force, and
//  3. prunes the objects that have the add-on's labels, and that the manifest lacks.
//
// Only the API server knows what step 2 makes of an object, and tells it in a dry run. That is an [Outcome]. This package has a model of
// steps 1 and 3, which no dry run shows, and [Predict] is its model of step 2 for an object without a dry run.
//
// [Addon.Lost] compares an object with today's manifest to find the edits, and with its outcome to find those that are lost.
// [Restore] makes them again from a [Copy].
//
// The package is pure. An [Edit] has values as they are, which may be secret.
package addondiff

import (
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/kops"
)

// Addon is an entry of the state store's channel, with what the cluster has of it.
type Addon struct {
	addons.Addon
	// Objects are those of the manifest in the state store.
	Objects []Object
	// Applied means that the cluster has recorded this very manifest as applied. Only then has somebody removed what is missing.
	Applied bool
	// Behind means that the cluster has recorded another manifest, so that kOps tries to apply this one every minute. New means that it
	// has recorded none.
	Behind, New bool
	// Overdue means that kOps has had enough time to apply the manifest.
	Overdue bool
	// Live has the objects of the manifest that exist, and those that have the labels by which kOps prunes the add-on.
	Live map[ID]Object
	// Unread has the objects of the manifest that the user may not read.
	Unread map[ID]bool
}

// Manifest is an add-on as an update would leave it.
type Manifest struct {
	addons.Addon
	Objects []Object
	// IsGuess means that kOps's preview does not tell the objects for certain.
	IsGuess bool
}

// prunes reports whether kOps deletes an object that the manifest lacks.
func (m Manifest) prunes(id ID, live Object) bool {
	if live.Addon() != m.Name {
		return false
	}

	for _, k := range m.Prune.Kinds {
		isInNamespace := len(k.Namespaces) == 0 || slices.Contains(k.Namespaces, id.Namespace)
		if k.Group == id.Group && k.Kind == id.Kind && isInNamespace {
			return true
		}
	}
	return false
}

// An Edit is something that a person has changed, and that a new manifest would undo.
type Edit struct {
	Object ID
	// Path is empty if the whole object would be created or deleted.
	Path Path
	// Today is the value in the cluster, and Next the value after the update. Either is nil if there is none. Of a list, they have only
	// the items that the person has added, and those that the person has removed.
	Today, Next any
	// Original is the value before the edit; nil if there was none.
	Original any
	// WithObject means that the update would delete the whole object.
	WithObject bool

	// dropped is the whole value in the cluster, if the next manifest has none at the path.
	dropped any
}

// Identity returns the two values by which stored checksums know the edit.
func (e Edit) Identity() (today, next any) {
	if e.dropped != nil {
		return e.dropped, nil
	}
	return e.Today, e.Next
}

// Lost returns the edits that would be undone if kOps applied the objects of next in place of the add-on's. An object that outcomes
// lacks gets that of [Predict].
func (a Addon) Lost(next Manifest, outcomes map[ID]Outcome) (edits []Edit) {
	if a.New {
		return nil
	}

	today, wanted := byID(a.Objects), byID(next.Objects)
	for _, id := range slices.SortedFunc(maps.Keys(a.Live), ID.compare) {
		live := a.Live[id]
		isPruned := wanted[id] == nil && next.prunes(id, live)
		switch {
		case isPruned && today[id] == nil:
			if a.wasCreatedByHand(id, live) {
				edits = append(edits, Edit{Object: id, Today: id.Name, WithObject: true})
			}
		case isPruned:
			edits = append(edits, a.lostWithObject(id, today[id], len(next.Objects) == 0)...)
		case today[id] != nil && wanted[id] != nil:
			edits = append(edits, a.lostInObject(id, today[id], wanted[id], outcomes)...)
		}
	}

	for _, o := range a.Objects {
		id := o.ID()
		wasDeleted := a.Applied && a.Live[id] == nil && !a.Unread[id] && id.Kind != "Job" // which may delete itself
		if wasDeleted && wanted[id] != nil && outcomes[id].Refusal == nil {
			edits = append(edits, Edit{Object: id, Next: id.Name})
		}
	}
	return edits
}

// lostInObject returns the lost edits of an object that both manifests have. There are none if kOps cannot apply the object.
func (a Addon) lostInObject(id ID, today, next Object, outcomes map[ID]Outcome) []Edit {
	outcome := a.After(next, outcomes)
	if outcome.Refusal != nil {
		return nil
	}

	c := a.newComparison(id)
	c.compareObject(today, next, outcome.Object)
	return c.edits
}

// lostWithObject returns the edits of an object that kOps prunes. If the whole add-on is removed, they are only those that the operator
// would miss.
func (a Addon) lostWithObject(id ID, today Object, removesAddon bool) (edits []Edit) {
	c := a.newComparison(id)
	c.deletes = true
	c.compareObject(today, nil, nil)

	for _, e := range c.edits {
		if !removesAddon || e.wouldBeMissed() {
			edits = append(edits, e)
		}
	}
	return edits
}

// IsRecreated reports whether a run deletes an object before kOps applies it, because it has another selector in the next manifest.
func (a Addon) IsRecreated(next Object) bool {
	live := a.Live[next.ID()]
	isWorkload := next.ID().Kind == "Deployment" || next.ID().Kind == "DaemonSet"
	if live == nil || !isWorkload || !kops.ChangesSelectors(a.Name) {
		return false
	}
	return !matches("", next.at("spec", "selector"), live.at("spec", "selector"))
}

// Has reports whether the cluster already has every change that leads from one manifest of the add-on to another.
func (a Addon) Has(from, to []Object) bool {
	if len(from) != len(to) {
		return false
	}

	before := byID(from)
	for _, o := range to {
		if !hasChange("", before[o.ID()].fields(), o.fields(), a.Live[o.ID()].fields()) {
			return false
		}
	}
	return true
}

// hasChange reports whether the live value of a field has whatever differs between two manifests.
func hasChange(key string, from, to, live any) bool {
	if matches(key, from, to) {
		return true
	}

	before, after, now := membersByName(from), membersByName(to), membersByName(live)
	if after == nil || now == nil {
		added, removed, isList := changedItems(from, to, live)
		hasItems := isList && len(added)+len(removed) == 0
		return hasItems || matches(key, to, live)
	}

	for _, member := range keysOf(before, after) {
		if !hasChange(member, before[member], after[member], now[member]) {
			return false
		}
	}
	return true
}
