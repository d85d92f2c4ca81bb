package drift

import (
	"encoding/json"
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// hasSameValue reports whether a text is JSON or YAML, and has the same value after the update. normalize may be nil.
func hasSameValue(t *preview.Text, normalize func(any) any) bool {
	old, readings := t.Whole()
	today := canonical(old, normalize)
	if today == "" || len(readings) == 0 {
		return false
	}

	for _, text := range readings {
		if canonical(text, normalize) != today {
			return false
		}
	}
	return true
}

// canonical returns the documents of a text as JSON with sorted keys. It is empty unless each document is a mapping or a list.
func canonical(text string, normalize func(any) any) string {
	if json.Valid([]byte(text)) { // YAML allows no tab where JSON does, and a JSON string has none
		text = strings.ReplaceAll(text, "\t", " ")
	}

	var documents []any
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return ""
		}

		switch document.(type) {
		case nil:
		case map[string]any, []any:
			if normalize != nil {
				document = normalize(document)
			}
			documents = append(documents, document)
		default:
			return ""
		}
	}

	data, err := json.Marshal(documents)
	if err != nil || documents == nil {
		return ""
	}
	return string(data)
}

// listsAsSets normalizes a policy: the order of a list does not count, and a list of one is the same as its element.
func listsAsSets(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, member := range v {
			v[key] = listsAsSets(member)
		}
	case []any:
		if len(v) == 1 {
			return listsAsSets(v[0])
		}

		set := map[string]bool{}
		for _, element := range v {
			data, _ := json.Marshal(listsAsSets(element)) // a policy is JSON
			set[string(data)] = true
		}
		return set
	}

	return value
}
