package humanize

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestControlCharactersAreEscapedHoweverTheTextIsSplit(t *testing.T) {
	for text, want := range map[string]string{
		"größe\t…\n👩\u200d💻":    "größe\t…\n👩\u200d💻",
		"\x1b]0;title\a\x1b[2J": `\u001b]0;title\u0007\u001b[2J`,
		"a\rb\b\x7f\x00":        `a\u000db\u0008\u007f\u0000`,
		"\u009b2J\u202e\u2066":  `\u009b2J\u202e\u2066`,
		"\x9b2J\xe2.":           "\ufffd2J\ufffd.",
	} {
		for i := range len(text) {
			var got strings.Builder
			e := Sanitizer{W: &got}
			for _, part := range []string{text[:i], text[i:]} {
				if n, err := e.Write([]byte(part)); n != len(part) || err != nil {
					t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
				}
			}
			if got.String() != want {
				t.Errorf("%q, split at %d: got %q, want %q", text, i, &got, want)
			}
		}
	}
	if got := Escape("a\r\n"); got != "a\r\n" {
		t.Errorf("the line end of Windows became %q", got)
	}
}

func TestCredentialsInAURLAreHidden(t *testing.T) {
	for text, want := range map[string]string{
		`get "https://me:p@ss@proxy:3128/a": refused`: `get "https://(not shown)@proxy:3128/a": refused`,
		"https://registry:443/agent@sha256:0a":        "",
		"ssh://git@example.com:22":                    "",
		`{"url":"http://a:1","by":"me@example.com"}`:  "",
	} {
		var hidden, kept strings.Builder
		fmt.Fprint(&Sanitizer{W: &hidden}, text)
		fmt.Fprint(&Sanitizer{W: &kept, KeepCredentials: true}, text)
		if hidden.String() != cmp.Or(want, text) || kept.String() != text {
			t.Errorf("%s became %s, and with KeepCredentials %s", text, &hidden, &kept)
		}
	}
}
