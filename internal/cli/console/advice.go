package console

import (
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/humanize/columns"
	"github.com/muster-dev/muster/internal/shell"
)

// PrintAdvice writes paragraphs beside a label. It folds the sentences. Each command gets a line of its own, which is never
// folded, so that it can be copied. If a word, such as the name of a resource, has no room beside the label, all paragraphs stand below it.
func PrintAdvice(w io.Writer, width int, label string, paragraphs ...string) {
	prefix := "  " + label + "  "
	indent := strings.Repeat(" ", len(prefix))
	if needsWiderColumn(paragraphs, width-len(indent), width-len(belowLabel)) {
		if strings.TrimSpace(label) != "" {
			fmt.Fprintln(w, strings.TrimRight(prefix, " "))
		}
		prefix, indent = belowLabel, belowLabel
	}

	for _, text := range paragraphs {
		for _, line := range foldAdvice(text, width-len(indent)) {
			fmt.Fprintln(w, prefix+line)
			prefix = indent
		}
	}
}

// belowLabel is the indentation of advice that has no room beside its label.
const belowLabel = "    "

// needsWiderColumn reports whether the prose of some advice has a word that fits only the wider of two columns.
func needsWiderColumn(paragraphs []string, narrow, wide int) bool {
	for _, text := range paragraphs {
		for text != "" {
			prose, _, rest := shell.CutCommand(text)
			for word := range strings.FieldsSeq(prose) {
				if n := columns.Count(word); n > narrow && n <= wide {
					return true
				}
			}
			text = rest
		}
	}

	return false
}

// foldAdvice wraps prose to width, and puts each shell command that follows a colon on its own, unwrapped line.
func foldAdvice(text string, width int) (lines []string) {
	for text != "" {
		prose, command, rest := shell.CutCommand(text)
		lines, text = append(lines, wrapText(prose, width)...), rest
		for _, line := range command {
			lines = append(lines, "  "+line)
		}
	}
	return lines
}
