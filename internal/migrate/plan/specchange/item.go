package specchange

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/spec"
)

// Item is an element of a list in a manifest's spec, which only its value identifies.
type Item struct {
	List string
	// Value is a string, or a map with one key.
	Value any
}

// String returns the value as YAML has it.
func (it Item) String() string {
	if fields, ok := it.Value.(map[string]any); ok {
		for key, value := range fields {
			return fmt.Sprintf("%s: %v", key, value)
		}
	}
	return fmt.Sprint(it.Value)
}

func (it Item) equal(other Item) bool { return reflect.DeepEqual(it, other) }

// find returns the item's list in a manifest, and its index there; -1 if the list lacks it.
func (it Item) find(manifest []byte) (list []any, at int, err error) {
	var doc struct{ Spec map[string]any }
	if err := spec.Decode(manifest, &doc); err != nil {
		return nil, 0, fmt.Errorf("not a kOps manifest: %w", err)
	}
	list, _ = doc.Spec[it.List].([]any)
	return list, slices.IndexFunc(list, func(value any) bool { return reflect.DeepEqual(value, it.Value) }), nil
}

func (it Item) path() spec.Path { return spec.Path{{Key: "spec"}, {Key: it.List}} }

func (it Item) appendTo(manifest []byte) ([]byte, error) {
	if _, at, err := it.find(manifest); err != nil || at >= 0 {
		return manifest, err
	}
	return spec.Edit(manifest, spec.Set(append(it.path(), spec.Step{Index: spec.Append, List: true}), it.Value))
}

// deleteFrom also removes a list that becomes empty.
func (it Item) deleteFrom(manifest []byte) ([]byte, error) {
	list, at, err := it.find(manifest)
	switch {
	case err != nil || at < 0:
		return manifest, err
	case len(list) == 1:
		return spec.Edit(manifest, spec.Remove(it.path()))
	}
	return spec.Edit(manifest, spec.Remove(append(it.path(), spec.Step{Index: at, List: true})))
}
