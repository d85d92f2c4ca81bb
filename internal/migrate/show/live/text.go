package live

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/muster-dev/muster/internal/humanize/columns"
)

// Sparkline renders non-negative numbers as bars, the highest of which stands for 7 and more.
func Sparkline(numbers []int) string {
	bars := []rune("▁▂▃▄▅▆▇█")
	var b strings.Builder
	for _, n := range numbers {
		b.WriteRune(bars[min(n, len(bars)-1)])
	}
	return b.String()
}

// wrap breaks text between words into lines of at most width columns. It breaks a word only if that is longer than a line.
func wrap(text string, width int) (lines []string) {
	width = max(width, 1)
	for _, word := range unbreakable.FindAllString(text, -1) {
		if last := len(lines) - 1; last >= 0 && columns.Count(lines[last]+" "+word) <= width {
			lines[last] += " " + word
			continue
		}
		for word != "" {
			part, rest := columns.Cut(word, width)
			if part == "" { // a wide character, and a single column
				part, rest = word, ""
			}
			lines, word = append(lines, part), rest
		}
	}
	return lines
}

// unbreakable matches what must not be cut: a figure such as "3 of 40", "22.4 s" or "1 h 14 min", or else a word.
var unbreakable = regexp.MustCompile(`\S*\d(?: of [\d,]+|(?: (?:h|min) \d+)? (?:ms|s|min|h)\b)\S*|\S+`)

// truncate returns text as one line of at most width columns. It cuts between words and figures, unless the first one is
// too long.
func truncate(text string, width int) string {
	text = strings.TrimRight(removeControlCharacters(text), " ")
	switch {
	case columns.Count(text) <= width:
		return text
	case width < 1:
		return ""
	}
	kept, _ := columns.Cut(text, width-1)
	end := len(kept)
	for _, at := range unbreakable.FindAllStringIndex(text, -1) {
		if at[0] < len(kept) && at[1] > len(kept) && strings.TrimSpace(text[:at[0]]) != "" {
			end = at[0]
		}
	}
	return text[:end] + "…"
}

func removeControlCharacters(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control):
			return -1
		}
		return r
	}, text)
}
