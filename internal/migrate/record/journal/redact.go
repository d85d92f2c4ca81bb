package journal

import (
	"bytes"
	"encoding/json"
	"regexp"

	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// unredactedFields are the fields of a detail that are not redacted. Muster writes them itself, without secrets, and a resumed run
// compares them with the cluster or carries them out.
var unredactedFields = map[string]bool{"facts": true, "steps": true, "identity": true, "flags": true}

// jsonString matches a string in valid JSON.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// redactDetail removes secrets from every string of an entry's detail, at any depth, so that no writer has to remember it.
func redactDetail(detail json.RawMessage) (json.RawMessage, error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(detail, &fields) != nil { // not an object
		return redactSecretsInJSONStrings(detail), nil
	}
	changed := false
	for name, value := range fields {
		if !unredactedFields[name] {
			fields[name] = redactSecretsInJSONStrings(value)
			changed = changed || !bytes.Equal(fields[name], value)
		}
	}
	if !changed {
		return detail, nil
	}
	return json.Marshal(fields)
}

func redactSecretsInJSONStrings(value json.RawMessage) json.RawMessage {
	return jsonString.ReplaceAllFunc(value, func(quoted []byte) []byte {
		var text string
		if json.Unmarshal(quoted, &text) != nil {
			return quoted // Append refuses the entry
		}
		redacted := redact.Text(text)
		if redacted == text {
			return quoted
		}
		quoted, _ = json.Marshal(redacted) // a string always marshals
		return quoted
	})
}
