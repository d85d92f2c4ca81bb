package addondiff

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// Path leads to a field. Each element is the key of a map, or in brackets that of an item of a list.
type Path []string

// String returns the path without the levels that every pod template has.
func (p Path) String() string {
	return strings.TrimPrefix(strings.ReplaceAll(strings.Join(p, "."), ".[", "["), "spec.template.spec.")
}

// Last returns the key of the field; empty for the whole object.
func (p Path) Last() string {
	if len(p) == 0 {
		return ""
	}
	return p[len(p)-1]
}

// ignoredKeys are those of fields that only tools write. Muster itself removes the label while it keeps dns-controller.
var ignoredKeys = []string{
	"caBundle", "deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation", "kubectl.kubernetes.io/last-applied-configuration",
	"kubectl.kubernetes.io/restartedAt", "kubernetes.io/change-cause", addons.ManagedByLabel,
}

// A comparison collects the lost edits of one object.
type comparison struct {
	id ID
	// applied is [Addon.Applied], and deletes is true if the update deletes the object.
	applied, deletes bool
	// managers are those of the whole object. There are none if somebody has cleared them.
	managers managers
	edits    []Edit
}

// compare compares a field of today's manifest, the live object and the next manifest. by are the field's managers.
func (c *comparison) compare(path Path, by managers, today, live, next any) {
	key := path.Last()
	add := func(live, next any) {
		c.edits = append(c.edits, Edit{Object: c.id, Path: slices.Clone(path), Original: today, Today: live, Next: next, WithObject: c.deletes})
	}
	switch {
	case slices.Contains(ignoredKeys, key):
	case live == nil:
		if c.wasRemoved(by, today) && !isEmpty(next) {
			add(nil, next)
		}
	case today == nil && next == nil && !matches(key, nil, live) && c.isRemoved(by):
		add(live, nil)
	case c.compareParts(path, by, today, live, next):
	case matches(key, today, live), matches(key, next, live):
	case !c.wasWrittenByHand(by, today):
	case next == nil:
		if c.isRemoved(by) {
			add(live, nil)
		}
	default:
		if added, removed, isList := changedItems(today, live, next); !isList {
			add(live, next)
		} else if len(added)+len(removed) > 0 {
			add(added, removed)
		}
	}
}

// compareParts compares the members of a map or the items of a list. It does nothing, and returns false, if the field is written as a whole.
func (c *comparison) compareParts(path Path, by managers, today, live, next any) bool {
	if now, isMap := live.(map[string]any); isMap && !by.writeAsAWhole() {
		before, _ := today.(map[string]any)
		after, _ := next.(map[string]any)
		for _, key := range keysOf(before, now) {
			c.compare(append(path, key), by.ofMember(key), before[key], now[key], after[key])
		}
		return true
	}
	keys, managers := by.ofItems()
	if _, isList := live.([]any); isList && len(c.managers) == 0 && membersByName(live) != nil {
		keys = []string{"name"}
	}
	if keys == nil {
		return false
	}
	before, now, after := byKey(today, keys), byKey(live, keys), byKey(next, keys)
	for _, key := range keysOf(before, now) {
		c.compare(append(path, "["+key+"]"), managers[key], before[key], now[key], after[key])
	}
	return true
}

// wasWrittenByHand reports whether a live value that differs from today's manifest is a person's, and neither a default nor what a webhook
// or a controller has set. A field has no manager after kubectl scale has set it to 0, or after somebody has cleared all managers.
func (c *comparison) wasWrittenByHand(by managers, today any) bool {
	if len(by) == 0 {
		return c.applied && today != nil
	}
	return slices.ContainsFunc(by, manager.isPerson)
}

// wasRemoved reports whether somebody has removed a field that today's manifest has and the live object lacks. kOps remains the manager of
// a field that the API server has left out, such as a false value, or one of a feature that is turned off.
func (c *comparison) wasRemoved(by managers, today any) bool {
	return c.applied && !isEmpty(today) && !by.includeKops() && (c.managers.includeKops() || !matches("", today, nil))
}

// isRemoved reports whether a person has written a field, and whether the update removes it if the next manifest lacks it.
func (c *comparison) isRemoved(by managers) bool {
	if c.deletes {
		return len(by) > 0 && !slices.ContainsFunc(by, func(m manager) bool { return !m.isPerson() })
	}
	return slices.ContainsFunc(by, manager.isPerson) && !slices.ContainsFunc(by, func(m manager) bool { return !m.isTakenOver() })
}
