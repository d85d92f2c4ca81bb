// Package plaintext converts files that users save into UTF-8 text without a byte-order mark. It also reads UTF-16 with
// that mark, which Windows and PowerShell write.
//
// It does not guess: a file in any other encoding is an error that names the line. The package is pure.
package plaintext

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte-order mark that some programs put before UTF-8 text.
const Mark = "\ufeff"

// lineEnds removes the marks that joining files leaves, and turns a lone carriage return into a line feed.
var lineEnds = strings.NewReplacer("\r\n"+Mark, "\r\n", "\n"+Mark, "\n", "\r\n", "\r\n", "\r", "\n")

// Decode returns the content of a file as UTF-8.
func Decode(data []byte) ([]byte, error) {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return nil, err
	}
	text := []byte(lineEnds.Replace(string(decoded)))

	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) || bytes.ContainsRune(line, 0) {
			return nil, fmt.Errorf("line %d has characters that are not in UTF-8; save the file as UTF-8", number)
		}
	}

	return text, nil
}
