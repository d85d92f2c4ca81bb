package humanize

import (
	"strings"
	"unicode"
)

// MaxCell is the length of a [Cell] in bytes. It has room for an explanation.
const MaxCell = 2048

// Cell makes untrusted text safe for a table: one line, of limited length, with control characters replaced.
func Cell(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			return unicode.ReplacementChar
		}
		return r
	}, ClipAtWord(text, MaxCell))
}

// ClipAtWord is [Clip] between two words, so that half a figure is never shown as a whole one. It cuts only a word that is longer than
// half of the limit.
func ClipAtWord(text string, limit int) string {
	if len(text) > limit {
		if space := strings.LastIndexByte(text[:limit+1], ' '); space > limit/2 {
			return text[:space] + " ..."
		}
	}
	return Clip(text, limit)
}
