package addondiff

import (
	"slices"
	"strings"
	"time"
)

// After returns what kOps makes of an object of the next manifest. An object that outcomes lacks gets that of [Predict].
func (a Addon) After(next Object, outcomes map[ID]Outcome) Outcome {
	if a.IsRecreated(next) {
		return Outcome{Object: next}
	}

	outcome, isKnown := outcomes[next.ID()]
	if !isKnown {
		return Predict(a.Live[next.ID()], next)
	}
	return outcome
}

// MakeAgain returns an object of the add-on, as an update would leave it, with some of its edits made again. leftOut is as in [Restoration].
func (a Addon) MakeAgain(after Object, id ID, edits []Path) (_ Object, leftOut []string) {
	fields, leftOut := restoreFields([]Copy{{Object: a.Live[id], Manifest: a.Object(id), Edits: edits}}, after)
	return after.withFields(fields), leftOut
}

// RestoreUndone is [Restore] for only the edits that kOps has undone. It leaves a field alone that somebody else has written since.
func RestoreUndone(copies []Copy, live Object) Restoration {
	isWrittenByOthers := func(path Path) bool {
		by := managersOf(live).at(path)
		return len(by) > 0 && !by.includeKops()
	}

	undone := slices.Clone(copies)
	for i, c := range undone {
		undone[i].Edits = slices.DeleteFunc(slices.Clone(c.Edits), isWrittenByOthers)
	}
	return Restore(undone, live)
}

// at returns the managers of the field at a path.
func (all managers) at(path Path) managers {
	for _, key := range path {
		keys, items := all.ofItems()
		if keys == nil {
			all = all.ofMember(key)
		} else {
			all = items[strings.TrimSuffix(strings.TrimPrefix(key, "["), "]")]
		}
	}
	return all
}

// LastAppliedByKops returns when kOps last changed a live object, by the API server's clock; zero if that is unknown.
func (o Object) LastAppliedByKops() (last time.Time) {
	for _, item := range itemsOf(o.at("metadata", "managedFields")) {
		entry := Object(asMap(item))
		at, err := time.Parse(time.RFC3339, entry.text("time"))
		if err == nil && entry.text("manager") == FieldManager && at.After(last) {
			last = at
		}
	}
	return last
}

// UpdatesPodsOnDelete reports whether a workload's pods get a new template only when somebody deletes them.
func (o Object) UpdatesPodsOnDelete() bool {
	return o.text("spec", "updateStrategy", "type") == "OnDelete"
}
