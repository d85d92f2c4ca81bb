package live

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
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

// wrap breaks text between words into lines of at most width characters. It breaks a word only if that is longer than a line.
func wrap(text string, width int) (lines []string) {
	width = max(width, 1)
	for _, word := range unbreakable.FindAllString(text, -1) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
			continue
		}
		for part := range slices.Chunk([]rune(word), width) {
			lines = append(lines, string(part))
		}
	}
	return lines
}

// unbreakable matches what must not be cut: a figure such as "3 of 40", "22.4 s" or "1 h 14 min", or else a word.
var unbreakable = regexp.MustCompile(`\S*\d(?: of [\d,]+|(?: (?:h|min) \d+)? (?:ms|s|min|h)\b)\S*|\S+`)

// truncate returns text as one line of at most width characters. It cuts between words and figures, unless the first one is
// too long.
func truncate(text string, width int) string {
	text = strings.TrimRight(removeControlCharacters(text), " ")
	r := []rune(text)
	switch {
	case len(r) <= width:
		return text
	case width < 1:
		return ""
	}
	kept := string(r[:width-1])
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
