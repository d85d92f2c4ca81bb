package addondiff

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// An Outcome is what kOps makes of one object when it applies a manifest.
type Outcome struct {
	// Object is the object afterwards. It means nothing if there is a refusal.
	Object  Object
	Refusal *Refusal
}

// A Refusal is why kOps cannot apply an object.
type Refusal struct {
	// Cause is one line. It may quote values of the object.
	Cause string
	// ByPolicy means that an admission webhook or policy has refused Muster's user. It may have another answer for kOps.
	ByPolicy bool
	// Repair ends the refusal; nil if none is known.
	Repair *Repair
}

// Predict is the model of what kOps makes of a live object with the next manifest's. live is nil if the object does not exist.
func Predict(live, next Object) Outcome {
	if live == nil {
		return Outcome{Object: next}
	}

	kept := withoutTakenOver(live.fields(), next.fields(), managersOf(live))
	after := live.withFields(overlay("", kept, next.fields(), managersOf(live)))

	cause := TakeoverError(live)
	if cause == "" {
		cause = validate(live, after)
	}
	if cause != "" {
		return Outcome{Object: after, Refusal: &Refusal{Cause: cause}}
	}
	return Outcome{Object: after}
}

// NeedsTakeover reports whether kOps changes the managers of an object before it applies a manifest. No dry run shows that.
func NeedsTakeover(live Object) bool {
	for _, m := range managersOf(live) {
		isKopsApply := m.isKops() && m.operation != "Update"
		if m.isTakenOver() && !isKopsApply {
			return true
		}
	}
	return false
}

// TakeoverError says why kOps cannot take over the fields of an object; empty if it can. It does not merge managers that have used
// different versions of the API (v1.36.2:pkg/applylib/applyset/managedfields.go, mergeManagedFields).
func TakeoverError(live Object) string {
	var first *manager
	for _, m := range managersOf(live) {
		if !m.isTakenOver() || m.subresource != "" {
			continue
		}

		if first == nil {
			first = &m
		} else if m.apiVersion != first.apiVersion {
			return fmt.Sprintf("kOps cannot merge the managedFields of %s (%s) and %s (%s)", first.name, first.apiVersion, m.name, m.apiVersion)
		}
	}
	return ""
}

// WithMetadataOf returns an object with the labels and annotations of another.
func (o Object) WithMetadataOf(other Object) Object {
	merged := maps.Clone(o)
	merged["metadata"] = other["metadata"]
	return merged
}

// TakeOver returns the result of a dry run without the fields that kOps would have taken over and removed, and whether there are any.
func TakeOver(applied, next Object) (_ Object, hasChanged bool) {
	kept := withoutTakenOver(applied.fields(), next.fields(), managersOf(applied))
	return applied.withFields(kept), !reflect.DeepEqual(kept, applied.fields())
}

// withoutTakenOver returns a value without the parts that the next manifest lacks, and that only kOps manages once it has taken over.
// Such a part goes with all that is in it, whoever has written that.
func withoutTakenOver(value, next any, by managers) any {
	switch value := value.(type) {
	case map[string]any:
		wanted, kept := asMap(next), map[string]any{}
		for key, member := range value {
			isRemoved := member != nil && wanted[key] == nil && by.ofMember(key).areTakenOver()
			if !isRemoved {
				kept[key] = withoutTakenOver(member, wanted[key], by.ofMember(key))
			}
		}
		return kept

	case []any:
		keys, managers := by.ofItems()
		if keys == nil {
			return value
		}

		wanted, kept := byKey(next, keys), []any{}
		for _, item := range value {
			key := keyOf(asMap(item), keys)
			isRemoved := wanted[key] == nil && managers[key].owningItem().areTakenOver()
			if !isRemoved {
				kept = append(kept, withoutTakenOver(item, wanted[key], managers[key]))
			}
		}
		return kept
	}
	return value
}

// overlay returns the value of a field after the next manifest's has been written over it.
func overlay(key string, value, next any, by managers) any {
	switch next := next.(type) {
	case nil: // the manifest says null, which clears only a field that is written as a whole
		if by.writeAsAWhole() {
			return nil
		}
		return value

	case map[string]any:
		isAtomic := key == "nodeSelector" || key == "selector"
		if value == nil || isAtomic || by.writeAsAWhole() && len(next) > 0 {
			return next
		}

		merged := map[string]any{}
		maps.Copy(merged, asMap(value))
		for member := range next {
			merged[member] = overlay(member, merged[member], next[member], by.ofMember(member))
		}
		return merged

	case []any:
		keys, managers := by.ofItems()
		if len(by) == 0 && key != "subjects" {
			keys = usualKeys(key, value)
		}
		if keys == nil {
			return next
		}
		return overlayItems(value, next, keys, managers)
	}
	return next
}

func overlayItems(list any, next []any, keys []string, by map[string]managers) (merged []any) {
	present, wanted := byKey(list, keys), byKey(next, keys)
	for _, item := range next {
		key := keyOf(asMap(item), keys)
		merged = append(merged, overlay("", present[key], item, by[key]))
	}

	items, _ := list.([]any)
	for _, item := range items {
		if wanted[keyOf(asMap(item), keys)] == nil {
			merged = append(merged, item)
		}
	}
	return merged
}

// exclusiveKeys are sets of fields of which the API server allows only one (k8s.io/kubernetes v1.34.3, the files validation.go in
// pkg/apis/core and pkg/apis/policy).
var exclusiveKeys = [][]string{
	{"minAvailable", "maxUnavailable"},
	{"value", "valueFrom"},
	{"exec", "grpc", "httpGet", "tcpSocket"},
	{"configMap", "emptyDir", "hostPath", "persistentVolumeClaim", "projected", "secret"},
}

// validatedKinds are those whose fields [validate] knows.
var validatedKinds = []string{"DaemonSet", "Deployment", "PodDisruptionBudget", "StatefulSet"}

// validate is the model of the API server's validation. It knows only the usual causes of a refusal, and returns "" for any other.
func validate(live, after Object) (cause string) {
	kind := live.ID().Kind
	if !slices.Contains(validatedKinds, kind) {
		return ""
	}

	changesSelector := !matches("", after.at("spec", "selector"), live.at("spec", "selector"))
	if changesSelector && kind != "PodDisruptionBudget" {
		return "spec.selector: field is immutable"
	}
	return validateField(Path{"spec"}, after["spec"])
}

func validateField(path Path, value any) (cause string) {
	if path.Last() == "metadata" || path.Last() == "nodeSelector" || path.Last() == "matchLabels" { // whose keys are the operator's
		return ""
	}

	members, isMap := value.(map[string]any)
	if isMap {
		cause = validateMembers(path, members)
	} else {
		members = membersByName(value)
	}

	for _, key := range keysOf(members, nil) {
		if cause != "" {
			break
		}
		if isMap {
			cause = validateField(path.with(key), members[key])
		} else {
			cause = validateField(path.with("["+key+"]"), members[key])
		}
	}
	return cause
}

func validateMembers(path Path, members map[string]any) (cause string) {
	isContainer := len(path) > 1 && path[len(path)-2] == "containers"
	if isContainer && members["image"] == nil {
		return path.String() + ".image: Required value"
	}

	for _, keys := range exclusiveKeys {
		var present []string
		for _, key := range keys {
			if members[key] != nil && members[key] != "" {
				present = append(present, key)
			}
		}
		if len(present) > 1 {
			return path.String() + ": " + strings.Join(present, " and ") + " cannot be both set"
		}
	}
	return ""
}

// healthConditions are the usual conditions that must not be False. kOps 1.35 minds any, and 1.36 all of these but DisruptionAllowed.
var healthConditions = []string{"Available", "DisruptionAllowed", "Established", "Healthy", "NamesAccepted", "Progressing", "Ready"}

// Unhealthy says why kOps finds a live object unhealthy, and so does not record its add-on as applied; empty if it does not
// (v1.36.2:pkg/applylib/applyset/health.go).
func (o Object) Unhealthy() string {
	if o.at("metadata", "deletionTimestamp") != nil {
		return "is being deleted"
	}

	conditions, _ := o.at("status", "conditions").([]any)
	for _, item := range conditions {
		condition := Object(asMap(item))
		if slices.Contains(healthConditions, condition.text("type")) && condition.text("status") == "False" {
			return "has the condition " + condition.text("type") + "=False"
		}
	}
	return ""
}
