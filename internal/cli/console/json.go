package console

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
)

// CheckOutput rejects values of --output that are not among formats. The empty value, for plain text, is always valid.
func CheckOutput(output string, formats ...string) error {
	if output == "" || slices.Contains(formats, output) {
		return nil
	}
	return Usagef("-o %q; want %s", output, strings.Join(formats, ", "))
}

// WriteJSON writes v as indented JSON, with <, > and & as they are.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}
