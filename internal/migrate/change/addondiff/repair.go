package addondiff

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A Repair is a change of a live object after which kOps may be able to apply it.
type Repair struct {
	// What says what it does, as an order.
	What string
	// Patch is the change as a JSON patch. Its values are from today's manifest.
	Patch []Operation
	// Result is the object after the change.
	Result Object
}

// An Operation is one step of a JSON patch (RFC 6902).
type Operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// Repairs returns the changes that may end a refusal, the most likely first. today and next are the object in the two manifests.
func Repairs(today, live, next Object, cause string) []Repair {
	if TakeoverError(live) != "" {
		return []Repair{alignVersions(live)}
	}

	var named, adoptions, others []Repair
	for _, l := range leftovers(leftover{today: today.fields(), value: live.fields()}, next.fields(), managersOf(live)) {
		adoptions = append(adoptions, l.adoption(live))

		repair := l.removal(live)
		if strings.Contains(strings.ToLower(cause), strings.ToLower(strings.Trim(l.path.Last(), "[]"))) {
			named = append(named, repair)
		} else {
			others = append(others, repair)
		}
	}
	return slices.Concat(named, handovers(live), adoptions, others)
}

// A leftover is a field of a live object that stays although the next manifest lacks it.
type leftover struct {
	path Path
	// pointer leads to the field in a JSON patch, one element at a time.
	pointer      []string
	today, value any
	// replaced has the members that today's manifest has beside the field, and that the live object lacks.
	replaced map[string]any
	// inManagers leads to the field in an entry of managedFields.
	inManagers Path
	by         managers
}

// leftovers returns those below a field that the next manifest has.
func leftovers(parent leftover, next any, by managers) (all []leftover) {
	visit := func(child leftover, next any, by managers) {
		isDefault := matches(child.path.Last(), nil, child.value)
		switch {
		case next != nil:
			all = append(all, leftovers(child, next, by)...)
		case !isDefault && !by.areTakenOver() && parent.path.Last() != "metadata":
			child.by = by
			all = append(all, child)
		}
	}

	members, today := asMap(parent.value), asMap(parent.today)
	replaced := maps.Clone(today)
	maps.DeleteFunc(replaced, func(key string, value any) bool { return members[key] != nil || matches(key, value, nil) })
	for _, key := range keysOf(members, nil) {
		child := leftover{
			path: parent.path.with(key), pointer: Path(parent.pointer).with(key), inManagers: parent.inManagers.with("f:" + key),
			today: today[key], value: members[key], replaced: replaced,
		}
		if !isCopy(key, members) {
			visit(child, asMap(next)[key], by.ofMember(key))
		}
	}

	keys, managers := by.ofItems()
	if len(by) == 0 {
		keys = usualKeys(parent.path.Last(), parent.value)
	}
	items, _ := parent.value.([]any)
	for i := 0; keys != nil && i < len(items); i++ {
		key := keyOf(asMap(items[i]), keys)
		child := leftover{
			path: parent.path.with("[" + key + "]"), pointer: Path(parent.pointer).with(strconv.Itoa(i)),
			inManagers: parent.inManagers.with(nameInManagers(asMap(items[i]), keys)), today: byKey(parent.today, keys)[key], value: items[i],
		}
		visit(child, byKey(next, keys)[key], managers[key])
	}
	return all
}

// removal returns the repair that removes a leftover, and puts back what it has replaced.
func (l leftover) removal(live Object) Repair {
	r := Repair{What: "remove " + l.path.String(), Result: live.clone()}
	r.change("remove", l.pointer, nil)

	parent := Path(l.pointer[:len(l.pointer)-1])
	for _, key := range keysOf(l.replaced, nil) {
		if live.ID().Kind != "Secret" {
			r.change("add", parent.with(key), l.replaced[key])
		}
	}
	return r
}

func nameInManagers(item map[string]any, keys []string) string {
	identity := map[string]any{}
	for _, key := range keys {
		identity[key] = item[key]
	}
	data, _ := json.Marshal(identity) // it was decoded from JSON
	return "k:" + string(data)
}

// adoption returns the repair that makes kOps the only manager of a leftover, so that kOps removes it. It changes no value.
func (l leftover) adoption(live Object) Repair {
	r := Repair{What: "let kOps remove " + l.path.String() + " when it applies the add-on", Result: live.clone()}
	for _, m := range l.by {
		if !m.isTakenOver() {
			entry := Path{"metadata", "managedFields", strconv.Itoa(m.index), "fieldsV1"}
			r.change("remove", slices.Concat(entry, l.inManagers), nil)
		}
	}
	if slices.ContainsFunc(l.by, manager.isTakenOver) {
		return r
	}

	fields := map[string]any{}
	for _, name := range slices.Backward(l.inManagers) {
		fields = map[string]any{name: fields}
	}
	entry := map[string]any{"manager": FieldManager, "operation": "Update", "apiVersion": live.APIVersion(), "fieldsType": "FieldsV1", "fieldsV1": fields}

	entries, _ := r.Result.at("metadata", "managedFields").([]any)
	if len(entries) == 0 {
		r.change("add", Path{"metadata", "managedFields"}, []any{entry})
		return r
	}
	r.Patch = append(r.Patch, Operation{Op: "add", Path: "/metadata/managedFields/-", Value: entry})
	asMap(r.Result["metadata"])["managedFields"] = append(entries, entry)
	return r
}

// handovers returns the repairs that each give one manager's fields to a manager that kOps takes over. They change no value.
func handovers(live Object) (all []Repair) {
	managers := managersOf(live)
	free := []string{kubectlEdit, clientSideApply}
	for _, m := range managers {
		free = slices.DeleteFunc(free, func(name string) bool { return name == m.name })
	}

	for _, m := range managers {
		if len(free) == 0 || m.isTakenOver() || !m.isPerson() || m.subresource != "" {
			continue
		}

		r := Repair{What: "let kOps take over the fields of " + m.name, Result: live.clone()}
		r.changeManager(m, "manager", free[0])
		r.change("replace", Path{"metadata", "managedFields", strconv.Itoa(m.index), "operation"}, "Update")
		all = append(all, r)
	}
	return all
}

// alignVersions returns the repair for a [TakeoverError].
func alignVersions(live Object) Repair {
	r := Repair{What: "give those entries of managedFields the version " + live.APIVersion(), Result: live.clone()}
	for _, m := range managersOf(live) {
		if m.isTakenOver() && m.apiVersion != live.APIVersion() {
			r.changeManager(m, "apiVersion", live.APIVersion())
		}
	}
	return r
}

// changeManager sets a field of an entry of managedFields. The patch fails if the entry has moved.
func (r *Repair) changeManager(m manager, key, value string) {
	entry := Path{"metadata", "managedFields", strconv.Itoa(m.index)}
	r.Patch = append(r.Patch, Operation{Op: "test", Path: pointerTo(entry.with("manager")), Value: m.name})
	r.change("replace", entry.with(key), value)
}

// change adds an operation to the patch, and makes it in the result. A nil value removes the field.
func (r *Repair) change(op string, pointer []string, value any) {
	r.Patch = append(r.Patch, Operation{Op: op, Path: pointerTo(pointer), Value: value})
	set(map[string]any(r.Result), pointer, value)
}

// set changes a field below a map or a list, and returns that map or list.
func set(parent any, pointer []string, value any) any {
	if len(pointer) == 0 {
		return value
	}

	key, removes := pointer[0], len(pointer) == 1 && value == nil
	switch parent := parent.(type) {
	case map[string]any:
		parent[key] = set(parent[key], pointer[1:], value)
		if removes {
			delete(parent, key)
		}
	case []any:
		i, _ := strconv.Atoi(key) // it was printed from an index
		if removes {
			return slices.Delete(parent, i, i+1)
		}
		parent[i] = set(parent[i], pointer[1:], value)
	}
	return parent
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

func pointerTo(keys []string) (pointer string) {
	for _, key := range keys {
		pointer += "/" + pointerEscapes.Replace(key)
	}
	return pointer
}

// PatchTo returns the JSON patch that gives a live object all fields of another, apart from its metadata.
func PatchTo(live, wanted Object) (patch []Operation) {
	from, to := asMap(live.fields()), asMap(wanted.fields())
	for _, key := range keysOf(from, to) {
		switch {
		case key == "metadata":
		case to[key] != nil:
			patch = append(patch, Operation{Op: "add", Path: pointerTo([]string{key}), Value: to[key]})
		case from[key] != nil:
			patch = append(patch, Operation{Op: "remove", Path: pointerTo([]string{key})})
		}
	}
	return patch
}

func (o Object) clone() (clone Object) {
	data, _ := json.Marshal(o) // it was decoded from JSON
	_ = json.Unmarshal(data, &clone)
	return clone
}
