package gate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestAScriptThatCannotStartDoesNotPassAndNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"#!/bin/sh\nexit 0\n":             "",
		"#!/bin/sh\r\nexit 0\r\n":         "Windows line ends",
		"\xef\xbb\xbf#!/bin/sh\nexit 0\n": "byte-order mark",
		"\xff\xfe#\x00!\x00":              "byte-order mark",
		"exit 0\n":                        "#!/bin/sh",
	} {
		dir := t.TempDir()
		os.WriteFile(filepath.Join(dir, "check"), []byte(text), 0o700)
		g, err := Exec("shop=./check", dir)
		if err != nil {
			t.Fatal(err)
		}
		if verdict, reason := g.Check(t.Context()); (verdict == journal.Pass) != (want == "") || !strings.Contains(reason, want) {
			t.Errorf("%q: got %s, %s; want %q", text, verdict, reason, want)
		}
	}
}
