package main

import (
	"encoding"
	"fmt"
	"net/netip"
	"reflect"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// encodeObservation returns an observation in YAML. It fails unless that decodes to the same observation.
func encodeObservation(o *cloud.Observation) (string, error) {
	text, err := yaml.Marshal(withoutZeroFields(reflect.ValueOf(o)))
	if err != nil {
		return "", fmt.Errorf("encode the observation: %w", err)
	}
	decoded := new(cloud.Observation)
	if err := yaml.Unmarshal(text, decoded); err != nil {
		return "", fmt.Errorf("decode the observation: %w", err)
	}
	if diff := cmp.Diff(o, decoded, cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{}, netip.Prefix{})); diff != "" {
		return "", fmt.Errorf("YAML does not keep the observation (-observed +decoded):\n%s", diff)
	}
	return string(text), nil
}

// withoutZeroFields returns a value in which each struct is a map of its fields that are set. YAML would turn a nil list into an empty one.
func withoutZeroFields(v reflect.Value) any {
	if _, isText := v.Interface().(encoding.TextMarshaler); isText {
		return v.Interface()
	}
	switch v.Kind() {
	case reflect.Pointer:
		return withoutZeroFields(v.Elem())
	case reflect.Slice:
		items := make([]any, v.Len())
		for i := range items {
			items[i] = withoutZeroFields(v.Index(i))
		}
		return items
	case reflect.Struct:
		fields := map[string]any{}
		for field, value := range v.Fields() {
			if field.IsExported() && !value.IsZero() {
				fields[strings.ToLower(field.Name)] = withoutZeroFields(value)
			}
		}
		return fields
	default:
		return v.Interface()
	}
}
