package gate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAScriptThatCannotStartIsRefusedWithItsCause(t *testing.T) {
	for text, want := range map[string]string{
		"#!/bin/sh\nexit 0\n":             "",
		"#!/bin/sh\r\nexit 0\r\n":         "Windows line ends",
		"\xef\xbb\xbf#!/bin/sh\nexit 0\n": "byte order mark",
		"\xff\xfe#\x00!\x00":              "byte order mark",
		"exit 0\n":                        "#!/bin/sh",
	} {
		dir := t.TempDir()
		os.WriteFile(filepath.Join(dir, "check"), []byte(text), 0o700)
		if _, err := Exec("shop=./check", dir); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
