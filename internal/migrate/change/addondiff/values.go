package addondiff

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// defaults are the values that the API server gives to the fields that a manifest lacks, by key. Whoever creates an object again, or
// changes a list that is written as a whole, becomes their manager. They are from the files defaults.go of k8s.io/kubernetes/pkg/apis.
var defaults = map[string][]any{
	"apiGroup": {"rbac.authorization.k8s.io"}, "apiVersion": {"v1"}, "defaultMode": {420.0}, "divisor": {"0"}, "dnsPolicy": {"ClusterFirst"},
	"expirationSeconds": {3600.0}, "failureThreshold": {3.0}, "imagePullPolicy": {"IfNotPresent"}, "internalTrafficPolicy": {"Cluster"},
	"matchPolicy": {"Equivalent"}, "maxSurge": {"25%", 0.0}, "maxUnavailable": {"25%", 1.0}, "periodSeconds": {10.0}, "port": {443.0},
	"progressDeadlineSeconds": {600.0}, "protocol": {"TCP"}, "reclaimPolicy": {"Delete"}, "reinvocationPolicy": {"Never"}, "replicas": {1.0},
	"restartPolicy": {"Always"}, "revisionHistoryLimit": {10.0}, "schedulerName": {"default-scheduler"}, "scheme": {"HTTP"}, "scope": {"*"},
	"sessionAffinity": {"None"}, "strategy": {"None"}, "successThreshold": {1.0}, "terminationGracePeriodSeconds": {30.0},
	"terminationMessagePath": {"/dev/termination-log"}, "terminationMessagePolicy": {"File"}, "timeoutSeconds": {1.0, 10.0},
	"type": {"", "ClusterIP", "Opaque", "RollingUpdate"}, "volumeBindingMode": {"Immediate"},
	"attachRequired": {true}, "fsGroupPolicy": {"ReadWriteOnceWithFSType"}, "podInfoOnMount": {false}, "requiresRepublish": {false},
	"seLinuxMount": {false}, "storageCapacity": {false}, "preemptionPolicy": {"PreemptLowerPriority"}, "podManagementPolicy": {"OrderedReady"},
}

// isCopy reports whether a member of a map has the value of the member that it defaults to.
func isCopy(key string, members map[string]any) bool {
	kind, _ := members["kind"].(string)
	var source any
	switch key {
	case "hostPort":
		source = members["containerPort"]
	case "targetPort":
		source = members["port"]
	case "serviceAccount":
		source = members["serviceAccountName"]
	case "serviceAccountName":
		source = members["serviceAccount"]
	case "listKind":
		source = kind + "List"
	case "singular":
		source = strings.ToLower(kind)
	}
	return source != nil && reflect.DeepEqual(members[key], source)
}

// quantityKeys are those of amounts, which the API server spells in its own way.
var quantityKeys = []string{"cpu", "divisor", "ephemeral-storage", "memory", "sizeLimit", "storage"}

// matches reports whether a field of a live object has the value that a manifest gives it. The order of a list does not count.
func matches(key string, manifest, live any) bool {
	switch live := live.(type) {
	case nil:
		return isEmpty(manifest) || manifest == false || manifest == 0.0 || manifest == ""
	case map[string]any:
		return matchesMap(manifest, live)
	case []any:
		return matchesList(manifest, live)
	}

	switch {
	case manifest == nil:
		return slices.Contains(defaults[key], live)
	case manifest == live:
		return true
	case slices.Contains(quantityKeys, key):
		return isSameQuantity(manifest, live)
	}

	wanted, isText := manifest.(string)
	actual, _ := live.(string)
	return isText && isSameText(key, wanted, actual)
}

func matchesMap(manifest any, live map[string]any) bool {
	wanted, isMap := manifest.(map[string]any)
	if !isMap && manifest != nil {
		return false
	}

	for _, key := range keysOf(wanted, live) {
		isDefault := wanted[key] == nil && isCopy(key, live)
		if !isDefault && !matches(key, wanted[key], live[key]) {
			return false
		}
	}
	return true
}

func matchesList(manifest any, live []any) bool {
	wanted, _ := manifest.([]any)
	if len(wanted) != len(live) {
		return false
	}

	hasSameOrder := slices.EqualFunc(wanted, live, matchesItem)
	return hasSameOrder || len(lacking(live, wanted))+len(lacking(wanted, live)) == 0
}

// matchesItem compares two items of lists, either of which may be the live one.
func matchesItem(a, b any) bool { return matches("", a, b) || matches("", b, a) }

func isSameQuantity(a, b any) bool {
	first, firstErr := resource.ParseQuantity(fmt.Sprint(a))
	second, secondErr := resource.ParseQuantity(fmt.Sprint(b))
	return firstErr == nil && secondErr == nil && first.Cmp(second) == 0
}

func isSameText(key, a, b string) bool {
	if key == "image" { // kOps adds the digest to an image of the spec
		firstName, _, firstHasDigest := strings.Cut(a, "@")
		secondName, _, secondHasDigest := strings.Cut(b, "@")
		return firstHasDigest != secondHasDigest && firstName == secondName
	}

	hasLines := strings.Contains(a+b, "\n")
	return hasLines && slices.Equal(Lines(a), Lines(b))
}

// Lines returns those of a text, without empty ones and white space at their ends. kOps's preview loses the former.
func Lines(text string) (lines []string) {
	for line := range strings.SplitSeq(text, "\n") {
		line = strings.TrimRight(line, " \t\r")
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// isEmpty reports whether a value is nil, or a map or a list that has no other values.
func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		for _, member := range value {
			if !isEmpty(member) {
				return false
			}
		}
		return true
	case []any:
		return len(value) == 0
	}
	return value == nil
}

// lacking returns the items that others lack. It is nil only if items is, since checksums tell nil from an empty list.
func lacking(items, others []any) []any {
	if items == nil {
		return nil
	}

	rest := []any{}
	for _, item := range items {
		isPresent := slices.ContainsFunc(others, func(other any) bool { return matchesItem(item, other) })
		if !isPresent {
			rest = append(rest, item)
		}
	}
	return rest
}

// changedItems takes the change of a list from base to edited, and returns the part of it that other lacks: the items that were added,
// and those that were removed. isList is false unless edited is a list.
func changedItems(base, edited, other any) (added, removed []any, isList bool) {
	before, _ := base.([]any)
	after, isList := edited.([]any)
	others, _ := other.([]any)

	added, removed = lacking(after, before), lacking(before, after)
	removedInOther := lacking(removed, others)
	return lacking(added, others), lacking(removed, removedInOther), isList
}

// asMap returns the members of a map; nil for any other value.
func asMap(value any) map[string]any {
	members, _ := value.(map[string]any)
	return members
}

// membersByName returns those of a map, or of a list whose items all have a name. It is nil for any other value.
func membersByName(value any) map[string]any {
	items, isList := value.([]any)
	if !isList {
		return asMap(value)
	}

	members := byKey(items, []string{"name"})
	_, lacksName := members[""]
	if lacksName || len(items) == 0 || len(members) < len(items) {
		return nil
	}
	return members
}

// byKey returns the items of a list by their [keyOf].
func byKey(list any, keys []string) map[string]any {
	items, _ := list.([]any)
	all := make(map[string]any, len(items))
	for _, item := range items {
		all[keyOf(asMap(item), keys)] = item
	}
	return all
}

// keyOf returns the values of the fields that identify an item of a list, except those that are defaults.
func keyOf(item map[string]any, keys []string) string {
	var values []string
	for _, key := range keys {
		isDefault := item[key] == nil || key == "protocol" && item[key] == "TCP"
		if !isDefault {
			values = append(values, fmt.Sprint(item[key]))
		}
	}
	return strings.Join(values, "/")
}

// keysOf returns the keys that either of two maps has, sorted.
func keysOf(a, b map[string]any) []string {
	keys := slices.Collect(maps.Keys(a))
	keys = slices.AppendSeq(keys, maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
