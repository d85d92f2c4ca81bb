// Package plaintext converts files that users save into UTF-8 text without a byte-order mark. It also reads UTF-16,
// which Windows and PowerShell write.
//
// It does not guess: a file in a code page is an error that names the line. If lines end only in carriage returns,
// which many programs do not recognize, they become line feeds. Everything else is unchanged. [AsYAML] is for callers
// that parse JSON as YAML. The package is pure.
package plaintext

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// Mark is the byte-order mark that some programs put before UTF-8 text.
const Mark = "\ufeff"

// Decode returns the content of a file as UTF-8. For invalid UTF-8 the error names the line.
func Decode(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")) {
		return nil, fmt.Errorf("is in UTF-32; save it as UTF-8")
	}
	if units, order := cutUTF16(data); order != nil {
		return fromUTF16(units, order)
	}
	text := bytes.TrimPrefix(data, []byte(Mark))
	if utf8.Valid(text) {
		return normalizeLines(text), nil
	}
	line := 1
	for rest := text; ; {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size <= 1 {
			return nil, fmt.Errorf("line %d has characters that are not in UTF-8; save the file as UTF-8", line)
		}
		if r == '\n' {
			line++
		}
		rest = rest[size:]
	}
}

// IsUTF16 reports whether a file is in UTF-16, as Windows PowerShell writes them.
func IsUTF16(data []byte) bool {
	_, order := cutUTF16(data)
	return order != nil
}

// cutUTF16 returns a file without its byte-order mark, and its byte order; nil if it is not in UTF-16.
func cutUTF16(data []byte) (units []byte, order binary.ByteOrder) {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return data[2:], binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return data[2:], binary.BigEndian
	case len(data) > 3 && data[0] != 0 && data[1] == 0 && data[2] != 0 && data[3] == 0:
		return data, binary.LittleEndian
	case len(data) > 3 && data[0] == 0 && data[1] != 0 && data[2] == 0 && data[3] != 0:
		return data, binary.BigEndian
	}
	return nil, nil
}

func fromUTF16(data []byte, order binary.ByteOrder) (utf8Text []byte, err error) {
	if len(data)%2 != 0 {
		return nil, fmt.Errorf("is truncated in the middle of a UTF-16 character; copy it again, or save it as UTF-8")
	}
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return normalizeLines([]byte(string(utf16.Decode(units)))), nil
}

// normalizeLines turns carriage returns into line feeds if the text has no line feed. Otherwise it removes the
// byte-order marks left by concatenating files.
func normalizeLines(text []byte) []byte {
	if bytes.IndexByte(text, '\n') >= 0 {
		return bytes.ReplaceAll(text, []byte("\n"+Mark), []byte("\n"))
	}
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}
