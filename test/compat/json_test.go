package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func decode[T any](t testing.TB, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v in:\n%.1000s", err, text)
	}
	return value
}

// walk visits every value in a JSON document with its path. The elements of an array have their index only if indexed is set,
// and never in [sentenceLists].
func walk(path string, value any, indexed bool, visit func(path string, value any)) {
	visit(path, value)
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			walk(path+"."+key, field, indexed, visit)
		}
	case []any:
		for i, element := range value {
			if indexed && !slices.Contains(sentenceLists, path) {
				walk(fmt.Sprintf("%s[%d]", path, i), element, indexed, visit)
			} else {
				walk(path+"[]", element, indexed, visit)
			}
		}
	}
}

func typeOf(value any) string {
	switch value.(type) {
	case map[string]any:
		return "object"
	case []any:
		return "array"
	case string:
		return "string"
	case float64:
		return "number"
	case bool:
		return "boolean"
	}
	return "null"
}

// lostFields returns the fields of a released document that today's lacks, as path and type: ".steps[].id string".
func lostFields(t testing.TB, released, today string) []string {
	t.Helper()
	return lost(t, released, today, false, func(_ string, value any) string { return typeOf(value) })
}

// rewordable matches the paths of free text that a command composes itself, and does not read from a stored file.
var rewordable = regexp.MustCompile(`^\.(next\.title|rollback(Now|\[\d+\])?\.titles\[\d+\]|stop\.(first|details\[\])|approvalPrompt\.(checkFirst\[\]|downtime\.description))$`)

// sentenceLists are the arrays of such text whose length may change too.
var sentenceLists = []string{".stop.details", ".approvalPrompt.checkFirst"}

// lostValues is lostFields for documents that must also have the same values, and arrays of the same length. Text at a [rewordable]
// path only has to be there.
func lostValues(t testing.TB, released, today string) []string {
	t.Helper()
	return lost(t, released, today, true, func(path string, value any) string {
		switch value := value.(type) {
		case string:
			if value != "" && rewordable.MatchString(path) {
				return "text"
			}
		case map[string]any:
			return "object"
		case []any:
			if slices.Contains(sentenceLists, path) {
				return "array"
			}
			return fmt.Sprintf("array of %d", len(value))
		}
		return fmt.Sprintf("%#v", value)
	})
}

func lost(t testing.TB, released, today string, indexed bool, describe func(path string, value any) string) []string {
	t.Helper()
	missing := map[string]bool{}
	walk("", decode[any](t, released), indexed, func(path string, value any) {
		if value != nil { // null promises no type
			missing[path+" "+describe(path, value)] = true
		}
	})
	walk("", decode[any](t, today), indexed, func(path string, value any) { delete(missing, path+" "+describe(path, value)) })
	return slices.Sorted(maps.Keys(missing))
}

// keepsValues fails unless today's JSON has everything in a released file. It may have more fields. The fields at the corrected
// paths may have other values; CHANGELOG.md says why.
func (w *workdir) keepsValues(file, today string, corrected ...string) {
	w.Helper()
	for _, value := range lostValues(w, w.read(file), today) {
		path, _, _ := strings.Cut(value, " ")
		if !slices.ContainsFunc(corrected, func(c string) bool { return path == c || strings.HasPrefix(path, c+"[") }) {
			w.Errorf("%s: lost %s", file, value)
		}
	}
}

// keepsFields fails unless today's JSON has every field of a released file, with the same type.
func (w *workdir) keepsFields(file, today string) {
	w.Helper()
	for _, field := range lostFields(w, w.read(file), today) {
		w.Errorf("%s: lost %s", file, field)
	}
}

func TestJSONComparisonsFindWhatIsLost(t *testing.T) {
	const released = `{"a": [{"b": 1}, {"b": 2}], "c": "x", "d": null}`
	for _, test := range []struct {
		name, today    string
		fields, values []string
	}{
		{"a new field", `{"a": [{"b": 1, "e": 0}, {"b": 2}], "c": "x", "d": []}`, nil, nil},
		{"another value", `{"a": [{"b": 1}, {"b": 3}], "c": "x"}`, nil, []string{".a[1].b 2"}},
		{"another type", `{"a": [{"b": 1}, {"b": 2}], "c": null}`, []string{".c string"}, []string{`.c "x"`}},
		{"a renamed field", `{"a": [{"B": 1}, {"B": 2}], "c": "x"}`, []string{".a[].b number"}, []string{".a[0].b 1", ".a[1].b 2"}},
		{"another element", `{"a": [{"b": 1}, {"b": 2}, {}], "c": "x"}`, nil, []string{".a array of 2"}},
	} {
		got := [][]string{lostFields(t, released, test.today), lostValues(t, released, test.today)}
		if diff := cmp.Diff([][]string{test.fields, test.values}, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.name, diff)
		}
	}
}

func TestTextForPeopleMayChangeButNotDisappear(t *testing.T) {
	const released = `{"stop": {"cause": "denied", "first": "a", "details": ["b", "c"]}}`
	for _, test := range []struct {
		name, today string
		want        []string
	}{
		{"other sentences", `{"stop": {"cause": "denied", "first": "x", "details": ["y"]}}`, nil},
		{"no sentences", `{"stop": {"cause": "denied", "first": "", "details": []}}`, []string{".stop.details[] text", ".stop.first text"}},
		{"another cause", `{"stop": {"cause": "error", "first": "a", "details": ["b", "c"]}}`, []string{`.stop.cause "denied"`}},
	} {
		diff := cmp.Diff(test.want, lostValues(t, released, test.today))
		if diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.name, diff)
		}
	}
}
