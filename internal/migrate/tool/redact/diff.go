package redact

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

const notShown = "(not shown)"

// userinfo matches a user and a password in a URL, or in a proxy's host, which has no scheme. The second alternative is for
// a password with a slash, which a port with a path does not match.
var userinfo = regexp.MustCompile(`(?:://|\bhost["']?:\s+["']?)([^\s/"]+|[^\s/:"]+:\d*[^\s\d/"][^\s"]*)@`)

// fingerprint follows each hidden piece while texts are compared, so that a secret that changes is a line that changes.
var fingerprint = regexp.MustCompile(`\x00[0-9a-f]{64}`)

// Diff returns a unified diff of two versions of a file that is safe to paste into chats and tickets. It hides the
// values of the YAML keys secret and password, and credentials in URLs. Line numbers are those of the file.
func Diff(name, before, after string) string {
	return fingerprint.ReplaceAllString(udiff.Unified(name, name, hideSecrets(before), hideSecrets(after)), "")
}

// span is a range of bytes in a text.
type span struct{ start, end int }

// hideSecrets replaces secrets line by line, and keeps their indentation.
func hideSecrets(text string) string {
	spans := secretValues(text)
	for _, at := range userinfo.FindAllStringSubmatchIndex(text, -1) {
		spans = append(spans, span{at[2], at[3]})
	}
	hidden := make([]bool, len(text))
	for _, s := range spans {
		for i := s.start; i < s.end; i++ {
			hidden[i] = text[i] != '\n' && text[i] != '\r'
		}
	}
	var b strings.Builder
	for i := 0; i < len(text); {
		if !hidden[i] || text[i] == ' ' {
			b.WriteByte(text[i])
			i++
			continue
		}
		start := i
		for i < len(text) && hidden[i] {
			i++
		}
		fmt.Fprintf(&b, "%s\x00%x", notShown, sha256.Sum256([]byte(text[start:i])))
	}
	return b.String()
}
