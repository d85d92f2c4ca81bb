package keyguard

import (
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
)

// A Difference is a keyset, a secret or a volume that is not as it was.
type Difference struct {
	// What has happened, and Fix undoes that. Each is a clause.
	What, Fix string
}

// Compare returns the differences between two sets of fingerprints, the keysets first.
func Compare(before, now Fingerprints) []Difference {
	if len(before.Keysets) == 0 { // a partial copy of a state store, which has nothing that nodes could work with
		before.Keysets = nil
	}

	return slices.Concat(
		compare(before.Keysets, now.Keysets, describeObject),
		compare(before.Secrets, now.Secrets, describeObject),
		compare(before.Volumes, now.Volumes, describeVolume),
	)
}

// A change is that of one entry of [Fingerprints].
type change struct {
	name, before, now string
	isNew, isGone     bool
}

func compare(before, now map[string]string, describe func(change) Difference) (all []Difference) {
	if before == nil || now == nil {
		return nil
	}

	for _, name := range lists.Union(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(now))) {
		old, existed := before[name]
		current, exists := now[name]
		isRewritten := old != "" && current != "" && old != current
		if existed != exists || isRewritten {
			all = append(all, describe(change{name: name, before: old, now: current, isNew: !existed, isGone: !exists}))
		}
	}
	return all
}

func describeObject(c change) Difference {
	restore := "restore it from an earlier object version or a backup"
	if c.before != "" {
		restore += "; its SHA-256 was " + c.before
	}

	switch {
	case c.isNew:
		return Difference{c.name + " was created", "delete it"}
	case c.isGone:
		return Difference{c.name + " was deleted", restore}
	}
	return Difference{c.name + " was overwritten", restore}
}

func describeVolume(c change) Difference {
	switch {
	case c.isNew:
		return Difference{fmt.Sprintf("the volume %s has appeared for %s", c.name, c.now), "remove its tags before a node attaches it"}
	case c.isGone:
		return Difference{fmt.Sprintf("the volume %s of %s is gone", c.name, c.before), "give it its tags back, or restore it from a snapshot"}
	}
	return Difference{fmt.Sprintf("the volume %s of %s is now tagged for %s", c.name, c.before, c.now), "give it its tags back"}
}
