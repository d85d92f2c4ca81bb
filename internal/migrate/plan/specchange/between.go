package specchange

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/lists"
)

// Between returns the fields in which the spec of an edited manifest differs. A list of values is set as a whole.
func Between(manifest, edited []byte) ([]Field, error) {
	var old, now struct{ Spec any }
	if err := spec.Decode(manifest, &old); err != nil {
		return nil, err
	}
	if err := spec.Decode(edited, &now); err != nil {
		return nil, err
	}
	return differences(spec.Path{{Key: "spec"}}, old.Spec, now.Spec), nil
}

func differences(path spec.Path, old, now any) (fields []Field) {
	if reflect.DeepEqual(old, now) {
		return nil
	}
	switch now := now.(type) {
	case map[string]any:
		if old, ok := old.(map[string]any); ok || old == nil && len(now) > 0 {
			for _, key := range lists.Union(slices.Sorted(maps.Keys(now)), slices.Sorted(maps.Keys(old))) {
				fields = append(fields, differences(append(slices.Clip(path), spec.Step{Key: key}), old[key], now[key])...)
			}
			return fields
		}
	case []any:
		if old, _ := old.([]any); len(old) == len(now) && !slices.ContainsFunc(now, isScalar) {
			for i := range now {
				fields = append(fields, differences(append(slices.Clip(path), spec.Step{Index: i, List: true}), old[i], now[i])...)
			}
			return fields
		}
	}
	return []Field{{path.String(), now}}
}

func isScalar(value any) bool {
	_, isMap := value.(map[string]any)
	return !isMap
}

// With returns the changes with more fields of an instance group, or for "" of the cluster. They come before the plan's own.
func (c Changes) With(group string, fields []Field) Changes {
	all := collector{Changes: c}
	all.Objects = slices.Clone(c.Objects)
	o := all.object(group)
	o.Set = slices.Concat(fields, o.Set)
	return all.Changes
}

// UnmarshalJSON reads a value as YAML does, which keeps whole numbers whole.
func (f *Field) UnmarshalJSON(data []byte) error {
	var stored struct {
		Path  string
		Value json.RawMessage
	}
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}
	if _, err := spec.ParsePath(stored.Path); err != nil {
		return fmt.Errorf("the path of a field: %w", err)
	}
	f.Path = stored.Path
	return yaml.Unmarshal(stored.Value, &f.Value)
}

// keys returns the keys that lead to the field; nil if it is below an element of a list.
func (f Field) keys() []string {
	path, _ := spec.ParsePath(f.Path) // it is a constant, or was checked when it was read
	if slices.ContainsFunc(path, func(s spec.Step) bool { return s.List }) {
		return nil
	}
	return lists.Map(path, func(s spec.Step) string { return s.Key })
}

// instruction returns a sentence that sets the field.
func (f Field) instruction() string {
	value, _ := json.Marshal(f.Value) // it was read from a manifest
	return fmt.Sprintf("Set %s to %s.", f.Path, value)
}

// valueIn returns the field's value in a manifest; nil if it has none.
func valueIn(manifest []byte, path spec.Path) (value any, _ error) {
	if err := spec.Decode(manifest, &value); err != nil {
		return nil, err
	}
	for _, step := range path {
		fields, _ := value.(map[string]any)
		if list, _ := value.([]any); step.List && step.Index >= 0 && step.Index < len(list) {
			value = list[step.Index]
		} else {
			value = fields[step.Key]
		}
	}
	return value, nil
}
