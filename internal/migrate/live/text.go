package live

import (
	"fmt"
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

func formatMillis(ms float64) string {
	switch {
	case ms == 0:
		return "none"
	case ms >= 10_000:
		return fmt.Sprintf("%.0f s", ms/1000)
	}
	return fmt.Sprintf("%.0f ms", ms)
}

func widest(texts []string) (width int) {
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

// truncate returns text as one line of at most width characters.
func truncate(text string, width int) string {
	r := []rune(sanitize(text))
	if len(r) <= width {
		return strings.TrimRight(string(r), " ")
	}
	if width < 1 {
		return ""
	}
	return string(r[:width-1]) + "…"
}

// sanitize removes characters that control a terminal.
func sanitize(text string) string {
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
