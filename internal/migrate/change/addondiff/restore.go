package addondiff

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// A Copy is an object as it was before an update undid some edits of it. It has all values, which may be secret.
type Copy struct {
	Object Object `json:"object"`
	// Manifest is what kOps had last applied; nil if a person has created the object.
	Manifest Object `json:"manifest,omitempty"`
	// Edits are the paths of the edits. There are none if a person has created the object.
	Edits []Path `json:"edits,omitempty"`
	// Addon is the name of the object's add-on.
	Addon string `json:"addon,omitempty"`
}

// CopiesOf returns a copy of each object that has some of the edits. An object that somebody has deleted has none.
func CopiesOf(all []Addon, edits []Edit) (copies []Copy) {
	paths := map[ID][]Path{}
	for _, e := range edits {
		paths[e.Object] = append(paths[e.Object], e.Path)
	}

	for _, id := range slices.SortedFunc(maps.Keys(paths), ID.compare) {
		i := slices.IndexFunc(all, func(a Addon) bool { return a.Live[id] != nil })
		if i < 0 {
			continue
		}

		c := Copy{Object: all[i].Live[id], Manifest: all[i].Object(id), Addon: all[i].Name}
		if c.Manifest != nil {
			c.Edits = paths[id]
		}
		copies = append(copies, c)
	}
	return copies
}

// Name is the same for two copies if nobody has changed the object between them. The object's UID keeps it from confirming a guess at
// a value.
func (c Copy) Name() string {
	data, _ := json.Marshal([]any{c.Object.ID(), c.Object.at("metadata", "uid"), c.Object.fields(), c.Edits}) // it was decoded from JSON
	return fmt.Sprintf("%.8x", sha256.Sum256(data))
}

// WithoutManagers returns an object as kubectl get prints it.
func (o Object) WithoutManagers() Object {
	printed := o.clone()
	delete(asMap(printed["metadata"]), "managedFields")
	return printed
}

// A Restoration makes the edits of an object again. It changes nothing else, so the object keeps what kOps has upgraded. The zero value
// is that of an object that has all edits.
type Restoration struct {
	// Patch is a JSON patch for the live object. It fails if a value that it replaces has changed.
	Patch []Operation
	// Create is an object that a person had created, without the label by which kOps has pruned it.
	Create Object
	// LeftOut has a line for each edit that the patch lacks. It has no values.
	LeftOut []string
}

// Restore returns what gives a live object the edits of its copies, which are in the order in which they were made. Of two edits of one
// field, the later one counts. live is nil if the object does not exist.
func Restore(copies []Copy, live Object) Restoration {
	latest := copies[len(copies)-1]
	switch {
	case live == nil && latest.Manifest == nil:
		return Restoration{Create: latest.Object.withoutAddon()}
	case live == nil:
		return Restoration{LeftOut: []string{"all edits, because the object no longer exists"}}
	}

	restored, leftOut := restoreFields(copies, live)
	return Restoration{Patch: patchBetween(nil, live.fields(), restored), LeftOut: leftOut}
}

// restoreFields returns the [Object.fields] of an object with the edits of its copies.
func restoreFields(copies []Copy, live Object) (_ any, leftOut []string) {
	restored, isDone := live.fields(), map[string]bool{}
	for _, c := range slices.Backward(copies) {
		for _, path := range c.Edits {
			if isDone[path.String()] {
				continue
			}
			isDone[path.String()] = true

			v := versions{manifest: c.Manifest.fields(), saved: c.Object.fields(), now: restored, by: managersOf(c.Object)}
			edited, err := v.restore(path)
			if err != nil {
				leftOut = append(leftOut, path.String()+", because "+err.Error())
				continue
			}
			restored = edited
		}
	}
	return restored, leftOut
}

// withoutAddon returns an object that can be created, and that belongs to no add-on.
func (o Object) withoutAddon() Object {
	created := o.withFields(o.clone().fields())
	metadata := asMap(created["metadata"])
	delete(asMap(metadata["labels"]), addons.NameLabel)

	metadata["name"], metadata["namespace"] = o.at("metadata", "name"), o.at("metadata", "namespace")
	maps.DeleteFunc(metadata, func(_ string, value any) bool { return isEmpty(value) })
	return created
}

// versions are the values of one field: in the manifest before the edit, in the copy, and in the cluster now. Each is nil if there is none.
type versions struct {
	path                 Path
	manifest, saved, now any
	// by are the field's managers in the copy.
	by managers
}

var errContainerIsGone = errors.New("kOps has removed that container")

// restore returns today's value with the edit at a path below it. It changes none of the versions.
func (v versions) restore(rest Path) (any, error) {
	if len(rest) == 0 {
		return v.merge()
	}
	if _, isList := v.saved.([]any); isList {
		return v.restoreInItem(rest)
	}

	key := rest[0]
	member, err := v.member(key).restore(rest[1:])
	return withMember(v.now, key, member), err
}

func (v versions) member(key string) versions {
	return versions{v.path.with(key), asMap(v.manifest)[key], asMap(v.saved)[key], asMap(v.now)[key], v.by.ofMember(key)}
}

// withMember returns a copy of a map in which a key has another value, or none for nil.
func withMember(parent any, key string, value any) any {
	if parent == nil && value == nil {
		return nil
	}

	members := map[string]any{}
	maps.Copy(members, asMap(parent))
	members[key] = value
	if value == nil {
		delete(members, key)
	}
	return members
}

// restoreInItem is [versions.restore] for a list whose items have keys.
func (v versions) restoreInItem(rest Path) (any, error) {
	keys, managers := v.by.ofItems()
	if keys == nil {
		keys = usualKeys(v.path.Last(), v.saved)
	}
	manifest, saved, now := byKey(v.manifest, keys), byKey(v.saved, keys), byKey(v.now, keys)

	key := strings.TrimSuffix(strings.TrimPrefix(rest[0], "["), "]")
	keyNow := v.keyAfterRenaming(key, keys)
	item := versions{v.path.with(rest[0]), manifest[key], saved[key], now[keyNow], managers[key]}

	isContainer := strings.HasSuffix(strings.ToLower(v.path.Last()), "containers")
	switch {
	case item.now == nil && item.saved == nil:
		return v.now, nil
	case item.now == nil && item.manifest != nil && isContainer:
		return nil, errContainerIsGone
	case item.now == nil:
		return append(itemsOf(v.now), item.saved), nil
	}

	restored, err := item.restore(rest[1:])
	items := itemsOf(v.now)
	i := slices.IndexFunc(items, func(other any) bool { return keyOf(asMap(other), keys) == keyNow })
	if restored == nil {
		return slices.Delete(items, i, i+1), err
	}
	items[i] = restored
	return items, err
}

// keyAfterRenaming returns the key that an item of the copy has now. It differs only if kOps has renamed a container.
func (v versions) keyAfterRenaming(key string, keys []string) string {
	manifest, ofKops := byKey(v.manifest, keys), byKey(v.now, keys)
	for name := range byKey(v.saved, keys) {
		if manifest[name] == nil {
			delete(ofKops, name)
		}
	}

	oldName, newName := renamedContainer(v.path, manifest, ofKops)
	if key == oldName {
		return newName
	}
	return key
}

// itemsOf returns a copy of a list.
func itemsOf(list any) []any {
	items, _ := list.([]any)
	return slices.Clone(items)
}

// patchBetween returns the operations that lead from one value to another. Each value that they replace or remove is tested first.
func patchBetween(pointer Path, from, to any) (patch []Operation) {
	test := Operation{Op: "test", Path: pointerTo(pointer), Value: from}
	switch {
	case reflect.DeepEqual(from, to):
		return nil
	case from == nil:
		return []Operation{{Op: "add", Path: test.Path, Value: to}}
	case to == nil:
		return []Operation{test, {Op: "remove", Path: test.Path}}

	case asMap(from) != nil && asMap(to) != nil:
		for _, key := range keysOf(asMap(from), asMap(to)) {
			patch = append(patch, patchBetween(pointer.with(key), asMap(from)[key], asMap(to)[key])...)
		}
		return patch

	case haveSameNames(from, to):
		edited := itemsOf(to)
		for i, item := range itemsOf(from) {
			at := pointer.with(fmt.Sprint(i))
			if changes := patchBetween(at, item, edited[i]); len(changes) > 0 {
				patch = append(patch, Operation{Op: "test", Path: pointerTo(at.with("name")), Value: asMap(item)["name"]})
				patch = append(patch, changes...)
			}
		}
		return patch
	}
	return []Operation{test, {Op: "replace", Path: test.Path, Value: to}}
}

// haveSameNames reports whether two values are lists whose items have the same names, in the same order.
func haveSameNames(a, b any) bool {
	hasSameName := func(x, y any) bool { return asMap(x)["name"] != nil && asMap(x)["name"] == asMap(y)["name"] }
	return len(itemsOf(a)) > 0 && slices.EqualFunc(itemsOf(a), itemsOf(b), hasSameName)
}
