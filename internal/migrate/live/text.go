package live

import (
	"regexp"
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

// packLines joins parts into lines of at most width characters, and never breaks one. Empty parts are left out.
func packLines(width int, gap string, parts ...string) (lines []string) {
	for _, part := range parts {
		switch part, last := strings.TrimSpace(part), len(lines)-1; {
		case part == "":
		case last >= 0 && utf8.RuneCountInString(lines[last]+gap+part) <= width:
			lines[last] += gap + part
		default:
			lines = append(lines, part)
		}
	}
	return lines
}

func indent(lines []string) []string {
	for i := range lines {
		lines[i] = "  " + lines[i]
	}
	return lines
}

func maxWidth(texts []string) (width int) {
	for _, text := range texts {
		width = max(width, utf8.RuneCountInString(text))
	}
	return width
}

// wrap breaks text between words into at most n lines. The last one has all that is left, and may be too wide.
func wrap(text string, width, n int) (lines []string) {
	for len(lines) < n-1 && len(text) > width {
		cut := strings.LastIndex(text[:max(width+1, 0)], " ")
		if cut <= 0 {
			break
		}
		lines, text = append(lines, text[:cut]), text[cut+1:]
	}
	if text != "" {
		lines = append(lines, text)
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
