package addondiff

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-dev/muster/internal/lists"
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
}

// copiedKeys are those of fields that default to another field.
var copiedKeys = []string{"hostPort", "listKind", "serviceAccount", "singular", "targetPort"}

// quantityKeys are those of amounts, which the API server spells in its own way.
var quantityKeys = []string{"cpu", "divisor", "ephemeral-storage", "memory", "sizeLimit", "storage"}

// matches reports whether a field of a live object has the value that a manifest gives it. The order of a list does not count.
func matches(key string, manifest, live any) bool {
	switch live := live.(type) {
	case nil:
		return isEmpty(manifest) || manifest == false || manifest == 0.0 || manifest == ""
	case map[string]any:
		members, isMap := manifest.(map[string]any)
		return (isMap || manifest == nil) && !slices.ContainsFunc(keysOf(members, live), func(key string) bool { return !matches(key, members[key], live[key]) })
	case []any:
		items, _ := manifest.([]any)
		return len(items) == len(live) && (slices.EqualFunc(items, live, matchesItem) || len(lacking(live, items))+len(lacking(items, live)) == 0)
	}
	if manifest == nil {
		return slices.Contains(defaults[key], live) || slices.Contains(copiedKeys, key)
	}
	if slices.Contains(quantityKeys, key) {
		a, aErr := resource.ParseQuantity(fmt.Sprint(manifest))
		if b, err := resource.ParseQuantity(fmt.Sprint(live)); aErr == nil && err == nil {
			return a.Cmp(b) == 0
		}
	}
	a, isText := manifest.(string)
	b, _ := live.(string)
	if key == "image" && isText && strings.Contains(a, "@") != strings.Contains(b, "@") { // kOps adds the digest to an image of the spec
		a, _, _ = strings.Cut(a, "@")
		b, _, _ = strings.Cut(b, "@")
		return a == b
	}
	return manifest == live || isText && strings.Contains(a+b, "\n") && slices.Equal(Lines(a), Lines(b))
}

// matchesItem compares two items of lists, either of which may be the live one.
func matchesItem(a, b any) bool { return matches("", a, b) || matches("", b, a) }

// Lines returns those of a text, without empty ones and white space at their ends. kOps's preview loses the former.
func Lines(text string) []string {
	lines := lists.Map(strings.Split(text, "\n"), func(line string) string { return strings.TrimRight(line, " \t\r") })
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// isEmpty reports whether a value is nil, or a map or a list that has no other values.
func isEmpty(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(v)), func(member any) bool { return !isEmpty(member) })
	case []any:
		return len(v) == 0
	}
	return value == nil
}

// lacking returns the items that others lack.
func lacking(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return matchesItem(item, other) })
	})
}

// changedItems takes the change of a list from base to edited, and returns the part of it that other lacks: the items that were added,
// and those that were removed. isList is false unless edited is a list.
func changedItems(base, edited, other any) (added, removed []any, isList bool) {
	before, _ := base.([]any)
	after, isList := edited.([]any)
	others, _ := other.([]any)
	removed = lacking(before, after)
	return lacking(lacking(after, before), others), lacking(removed, lacking(removed, others)), isList
}

// byKey returns the items of a list by their [keyOf].
func byKey(list any, keys []string) map[string]any {
	items, _ := list.([]any)
	all := make(map[string]any, len(items))
	for _, item := range items {
		members, _ := item.(map[string]any)
		all[keyOf(members, keys)] = item
	}
	return all
}

// keyOf returns the values of the fields that identify an item of a list, except those that are defaults.
func keyOf(item map[string]any, keys []string) string {
	var values []string
	for _, key := range keys {
		if value := item[key]; value != nil && (key != "protocol" || value != "TCP") {
			values = append(values, fmt.Sprint(value))
		}
	}
	return strings.Join(values, "/")
}

func keysOf(a, b map[string]any) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))))
}
