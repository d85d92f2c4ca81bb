package plaintext

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
)

var (
	separator = regexp.MustCompile(`(?m)^---[ \t\r]*$`)
	// foreignEscape matches the JSON escapes that the YAML library rejects: a slash, and a surrogate pair. It also
	// matches an escaped backslash, so that what follows it is not read as an escape.
	foreignEscape = regexp.MustCompile(`\\\\|\\/|(?i:\\ud[89ab]..\\ud[c-f]..)`)
)

// AsYAML returns a text in which each document that is JSON is YAML as well, with every value on the line that it had. Objects
// and arrays that follow one another, as jq prints them and as cat joins them, become one array.
func AsYAML(text []byte) []byte {
	var out []byte
	from := 0
	for _, at := range separator.FindAllIndex(text, -1) {
		out = append(append(out, fromJSON(text[from:at[0]])...), text[at[0]:at[1]]...)
		from = at[1]
	}
	return append(out, fromJSON(text[from:])...)
}

// fromJSON rewrites one document; one that is anything but objects and arrays of JSON stays as it is.
func fromJSON(doc []byte) []byte {
	var elements []byte // of all values, each followed by a comma
	values, end := 0, 0
	for dec := json.NewDecoder(bytes.NewReader(doc)); ; values++ {
		var value json.RawMessage
		err := dec.Decode(&value)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil || value[0] != '{' && value[0] != '[' {
			return doc
		}
		next := int(dec.InputOffset())
		elements, end = append(elements, doc[end:next-len(value)]...), next
		if value[0] == '[' {
			value = value[1 : len(value)-1]
		}
		if elements = append(elements, value...); len(bytes.TrimSpace(value)) > 0 {
			elements = append(elements, ',')
		}
	}
	if values > 1 {
		start := len(doc) - len(bytes.TrimLeft(doc, " \t\r\n"))
		doc = bytes.Join([][]byte{doc[:start], []byte("["), elements[start:], []byte("]"), doc[end:]}, nil)
	}
	return foreignEscape.ReplaceAllFunc(doc, func(escape []byte) []byte {
		var char string
		if escape[1] == '\\' || json.Unmarshal([]byte(`"`+string(escape)+`"`), &char) != nil {
			return escape
		}
		return []byte(char)
	})
}
