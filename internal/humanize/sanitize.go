package humanize

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Escape returns text that cannot control a terminal. Control characters, and those that reorder text, become \uXXXX, which
// leaves the meaning of a JSON string as it is. Invalid UTF-8 becomes U+FFFD. Tabs and line ends stay.
func Escape(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	for i, r := range text {
		layout := r == '\n' || r == '\t' || strings.HasPrefix(text[i:], "\r\n")
		if !layout && unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// urlCredentials matches user:password@ in a URL.
var urlCredentials = regexp.MustCompile(`://[^\s/":]*:[^\s/"]+@`)

// A Sanitizer applies [Escape] to everything that is written to W, and hides the credentials of a URL that comes in one
// write. The output of all three binaries passes through one, so that no caller has to know which text is untrusted. It
// is safe for concurrent use.
type Sanitizer struct {
	W io.Writer
	// KeepCredentials is for data that the user asked to see, such as a manifest.
	KeepCredentials bool

	mu      sync.Mutex
	partial []byte // the start of a character that the next write completes; guarded by mu
}

// Write passes p to W in one write, escaping control characters and, unless KeepCredentials, hiding URL credentials.
func (s *Sanitizer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := string(s.partial) + string(p)
	end := endOfLastRune(text)
	text, s.partial = text[:end], []byte(text[end:])
	if !s.KeepCredentials {
		text = urlCredentials.ReplaceAllLiteralString(text, "://(not shown)@")
	}
	if _, err := io.WriteString(s.W, Escape(text)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// endOfLastRune returns the length of text without an incomplete character at its end.
func endOfLastRune(text string) int {
	for i := len(text) - 1; i >= max(0, len(text)-utf8.UTFMax); i-- {
		if utf8.RuneStart(text[i]) && !utf8.FullRuneInString(text[i:]) {
			return i
		}
	}
	return len(text)
}
