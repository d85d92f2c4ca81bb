package addondiff

import (
	"slices"
	"strings"
)

// Path leads to a field. Each element is the key of a map, or in brackets that of an item of a list.
type Path []string

// String returns the path without the levels that every pod template has.
func (p Path) String() string {
	joined := strings.ReplaceAll(strings.Join(p, "."), ".[", "[")
	return strings.TrimPrefix(joined, "spec.template.spec.")
}

// Last returns the key of the field; empty for the whole object.
func (p Path) Last() string {
	if len(p) == 0 {
		return ""
	}
	return p[len(p)-1]
}

func (p Path) with(key string) Path { return append(slices.Clone(p), key) }

// A field is one place in an object, with each value that it has or will have. A value is nil if there is none.
type field struct {
	path Path
	by   managers
	// today and next are the values of the two manifests.
	today, next any
	// live is the value in the cluster, and after is what kOps makes of it.
	live, after any
	// lastApplied is the value that kubectl apply was last given.
	lastApplied any
	// isMoved means that next and after are from another path, because the next manifest renames the field's container.
	isMoved bool
}

// A comparison collects the lost edits of one object.
type comparison struct {
	id   ID
	live Object
	// applied is [Addon.Applied], and deletes is true if the update deletes the object.
	applied, deletes bool
	// managers are those of the whole object. There are none if somebody has cleared them.
	managers managers
	// lastApplied is the object that kubectl apply was last given; nil if there is none.
	lastApplied Object
	edits       []Edit
}

func (a Addon) newComparison(id ID) *comparison {
	live := a.Live[id]
	return &comparison{id: id, live: live, applied: a.Applied, managers: managersOf(live), lastApplied: live.lastApplied()}
}

// compareObject adds the lost edits of the whole object. next and after are nil if the update deletes it.
func (c *comparison) compareObject(today, next, after Object) {
	c.compare(field{
		by: c.managers, today: today.fields(), live: c.live.fields(), next: next.fields(), after: after.fields(), lastApplied: c.lastApplied.fields(),
	})
}

// compare adds the lost edits of a field and of its parts.
func (c *comparison) compare(f field) {
	key := f.path.Last()
	if isWrittenByTools(key, f.today) {
		return
	}

	if f.live == nil {
		comesBack := !isEmpty(f.next) && f.after != nil
		if comesBack && c.wasRemoved(f) {
			c.add(f, nil, f.next)
		}
		return
	}

	if c.isLostAddition(f) {
		c.add(f, f.live, nil)
		return
	}
	if c.compareMembers(f) || c.compareItems(f) {
		return
	}

	isEdited := !matches(key, f.today, f.live) && c.wasWrittenByHand(f)
	if !isEdited || matches(key, f.after, f.live) {
		return
	}

	added, removed, isList := changedItems(f.today, f.live, f.next)
	switch {
	case !isList:
		c.add(f, f.live, f.next)
	case len(added)+len(removed) > 0:
		c.add(f, added, removed)
	}
}

func (c *comparison) add(f field, today, next any) {
	e := Edit{Object: c.id, Path: f.path, Original: f.today, Today: today, Next: next, WithObject: c.deletes}
	if f.next == nil || f.isMoved {
		e.dropped = f.live
	}
	c.edits = append(c.edits, e)
}

// compareMembers compares those of a map. It returns false if the field is no map, or is written as a whole.
func (c *comparison) compareMembers(f field) bool {
	live, isMap := f.live.(map[string]any)
	if !isMap || f.by.writeAsAWhole() {
		return false
	}

	today, next, after := asMap(f.today), asMap(f.next), asMap(f.after)
	for _, key := range keysOf(today, live) {
		if today[key] == nil && c.isCopiedByDefault(key, live) {
			continue
		}
		c.compare(field{
			path: f.path.with(key), by: f.by.ofMember(key), isMoved: f.isMoved,
			today: today[key], live: live[key], next: next[key], after: after[key], lastApplied: asMap(f.lastApplied)[key],
		})
	}
	return true
}

// isCopiedByDefault is [isCopy], except that the API server has only ever given host ports to a pod in the host's network.
func (c *comparison) isCopiedByDefault(key string, members map[string]any) bool {
	if key == "hostPort" && c.live.at("spec", "template", "spec", "hostNetwork") != true {
		return false
	}
	return isCopy(key, members)
}

// compareItems compares those of a list. It returns false if the field is no list, or is written as a whole.
func (c *comparison) compareItems(f field) bool {
	keys, managers := f.by.ofItems()
	if len(c.managers) == 0 {
		keys = usualKeys(f.path.Last(), f.live)
	}
	if keys == nil {
		return false
	}

	today, live, next, after := byKey(f.today, keys), byKey(f.live, keys), byKey(f.next, keys), byKey(f.after, keys)
	lastApplied := byKey(f.lastApplied, keys)
	oldName, newName := renamedContainer(f.path, today, next)
	for _, key := range keysOf(today, live) {
		item := field{
			path: f.path.with("[" + key + "]"), by: managers[key], isMoved: f.isMoved,
			today: today[key], live: live[key], next: next[key], after: after[key], lastApplied: lastApplied[key],
		}
		if key == oldName && newName != "" && item.live != nil && item.after == nil {
			item.next, item.after, item.isMoved = next[newName], after[newName], true
		}
		c.compare(item)
	}
	return true
}

// renamedContainer returns the two names of a container, if it is the only one that either manifest lacks. Both are empty otherwise.
func renamedContainer(list Path, today, next map[string]any) (oldName, newName string) {
	if list.Last() != "containers" {
		return "", ""
	}

	var gone, added []string
	for _, name := range keysOf(today, next) {
		switch {
		case next[name] == nil:
			gone = append(gone, name)
		case today[name] == nil:
			added = append(added, name)
		}
	}

	if len(gone) != 1 || len(added) != 1 {
		return "", ""
	}
	return gone[0], added[0]
}

// isLostAddition reports whether people have added a field that neither manifest has, and whether the update removes all of it.
func (c *comparison) isLostAddition(f field) bool {
	if f.today != nil || f.next != nil || f.after != nil {
		return false
	}
	if matches(f.path.Last(), nil, withoutWhatToolsWrite(f.live)) {
		return false
	}

	for _, m := range f.by {
		becomesKopsField := m.isKops() && !c.deletes
		if !c.isPerson(m, f) && !becomesKopsField {
			return false
		}
	}
	return c.hasPerson(f)
}

// wasWrittenByHand reports whether a live value that differs from today's manifest is a person's, and neither a default nor what a
// webhook, a controller or an older kOps has set.
func (c *comparison) wasWrittenByHand(f field) bool {
	if c.hasPerson(f) {
		return true
	}

	for _, m := range f.by {
		if !m.isAnonymous() {
			return false
		}
	}

	// Nobody is known to have written the field, as after kubectl scale has set it to 0. If kOps has applied another value, somebody
	// has changed that since. Otherwise, it may be left from an older manifest.
	return c.applied && f.today != nil
}

func (c *comparison) hasPerson(f field) bool {
	return slices.ContainsFunc(f.by, func(m manager) bool { return c.isPerson(m, f) })
}

// isPerson is [manager.isPerson] for a manager of a field. It knows two cases in which kubectl apply has not written what a person meant.
func (c *comparison) isPerson(m manager, f field) bool {
	if m.name != clientSideApply {
		return m.isPerson()
	}

	// It also manages the defaults of an object that it has created.
	isDefault := c.lastApplied != nil && f.lastApplied == nil
	// Older releases of kOps ran it. Unless the cluster has today's manifest, or a later kOps has applied one, the values may be theirs.
	mayBeOlderKops := !c.applied && !c.managers.includeKops()
	return !isDefault && !mayBeOlderKops
}

// wasRemoved reports whether somebody has removed a field that today's manifest has and the live object lacks. kOps remains the manager of
// a field that the API server has left out, such as a false value, or one of a feature that is turned off.
func (c *comparison) wasRemoved(f field) bool {
	if !c.applied || isEmpty(f.today) || f.by.includeKops() {
		return false
	}

	isZero := matches("", f.today, nil)
	return c.managers.includeKops() || !isZero
}
