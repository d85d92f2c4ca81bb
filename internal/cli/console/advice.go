package console

import (
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/shell"
)

// PrintAdvice writes paragraphs beside a label. It folds the sentences. Each command gets a line of its own, which is never
// folded, so that it can be copied.
func PrintAdvice(w io.Writer, width int, label string, paragraphs ...string) {
	prefix := "  " + label + "  "
	indent := strings.Repeat(" ", len(prefix))
	for _, text := range paragraphs {
		for _, line := range foldAdvice(text, width-len(indent)) {
			fmt.Fprintln(w, prefix+line)
			prefix = indent
		}
	}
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
