// Package addondiff finds what people have edited in the objects of kOps's add-ons, and what a new manifest would undo of that.
//
// kOps applies an add-on whenever its manifest changes, with server-side apply and force. That overwrites every field that the manifest
// has. It first takes over the fields that kubectl edit and kubectl apply have written, so it removes those that the manifest lacks. Fields
// that other programs have added stay (v1.36.2:channels/pkg/channels/clientapplier.go, and pkg/applylib/applyset/managedfields.go).
//
// The package is pure. An [Edit] has values as they are, which may be secret.
package addondiff

import (
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// Addon is an entry of the state store's channel, with what the cluster has of it.
type Addon struct {
	addons.Addon
	// Objects are those of the manifest in the state store.
	Objects []Object
	// Applied means that the cluster has recorded this very manifest as applied. Only then has somebody removed what is missing.
	Applied bool
	// Live has the objects of the manifest that exist, and those that have the labels by which kOps prunes the add-on.
	Live map[ID]Object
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
}

// Lost returns the edits that would be undone if kOps applied the objects of next in place of the add-on's.
func (a Addon) Lost(next Manifest) (edits []Edit) {
	today, after := byID(a.Objects), byID(next.Objects)
	for _, id := range slices.SortedFunc(maps.Keys(a.Live), ID.compare) {
		live, isPruned := a.Live[id], after[id] == nil && next.prunes(id, a.Live[id])
		switch {
		case today[id] == nil && isPruned && live.wasCreatedByHand():
			edits = append(edits, Edit{Object: id, Today: id.Name, WithObject: true})
		case today[id] != nil && (after[id] != nil || isPruned):
			c := comparison{id: id, applied: a.Applied, deletes: isPruned, managers: managersOf(live)}
			c.compare(nil, c.managers, today[id].fields(), live.fields(), after[id].fields())
			edits = append(edits, c.edits...)
		}
	}
	for _, o := range a.Objects {
		if id := o.ID(); a.Applied && a.Live[id] == nil && after[id] != nil && id.Kind != "Job" { // which may delete itself
			edits = append(edits, Edit{Object: id, Next: id.Name})
		}
	}
	return edits
}

// Has reports whether the cluster already has every change that leads from one manifest of the add-on to another.
func (a Addon) Has(from, to []Object) bool {
	before := byID(from)
	return len(from) == len(to) && !slices.ContainsFunc(to, func(o Object) bool {
		return !hasChange("", before[o.ID()].fields(), o.fields(), a.Live[o.ID()].fields())
	})
}

// hasChange reports whether the live value of a field has whatever differs between two manifests.
func hasChange(key string, from, to, live any) bool {
	if matches(key, from, to) {
		return true
	}
	before, after, now := membersByName(from), membersByName(to), membersByName(live)
	if after == nil || now == nil {
		added, removed, isList := changedItems(from, to, live)
		return isList && len(added)+len(removed) == 0 || matches(key, to, live)
	}
	return !slices.ContainsFunc(keysOf(before, after), func(key string) bool { return !hasChange(key, before[key], after[key], now[key]) })
}

// membersByName returns those of a map, or of a list whose items all have a name. It is nil for any other value.
func membersByName(value any) map[string]any {
	if members, isMap := value.(map[string]any); isMap {
		return members
	}
	items, _ := value.([]any)
	members := byKey(items, []string{"name"})
	if _, lacksName := members[""]; lacksName || len(items) == 0 || len(members) < len(items) {
		return nil
	}
	return members
}
