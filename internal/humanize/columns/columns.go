// Package columns measures text as a terminal shows it. It is apart from package humanize, because muster-agent does not link
// Unicode's tables.
package columns

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// Count returns how many columns a line takes: two for each wide character, such as those of Chinese, and none for a combining mark.
func Count(line string) (n int) {
	for _, r := range line {
		n += ofRune(r)
	}

	return n
}

// Cut splits a line after the last character that fits into some columns.
func Cut(line string, columns int) (fits, rest string) {
	for i, r := range line {
		columns -= ofRune(r)
		if columns < 0 {
			return line[:i], line[i:]
		}
	}

	return line, ""
}

func ofRune(r rune) int {
	if r < utf8.RuneSelf {
		return 1
	}
	if unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf) {
		return 0
	}

	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}

	return 1
}
